// A reporter of jest. Prints what is still running if nothing else has been printed for a while, and which servers a
// run used.
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { versionOf } from '../../tools/servers/version.mjs';

const SILENT_MS = 10_000;

export default class ServerReport {
  #running = new Set();
  #timer = setInterval(() => {
    // On a terminal, jest shows this itself.
    if (!process.stdout.isTTY) process.stdout.write(`Running: ${[...this.#running].join(', ')}\n`);
  }, SILENT_MS).unref();

  onTestFileStart({ path }) {
    this.#running.add(basename(path));
  }

  onTestFileResult({ path }) {
    this.#running.delete(basename(path));
    this.#timer.refresh();
  }

  onRunComplete(_contexts, { numPassedTests, numFailedTests, numTotalTestSuites }) {
    clearInterval(this.#timer);
    const starts = linesOf(process.env.TEST_SERVER_STARTS);
    for (const binary of new Set(starts)) {
      const { name, version } = versionOf(binary);
      const count = starts.filter((each) => each === binary).length;
      process.stdout.write(
        `\n${name} ${version} (${binary}): started ${count} times, ${numTotalTestSuites} suites, ${numPassedTests} tests passed, ${numFailedTests} failed.\n`,
      );
    }
  }
}

function linesOf(file = '') {
  return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
}
