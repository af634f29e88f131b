import { describe, expect, it } from '@jest/globals';
import { connect } from 'node:net';
import { ROOT } from '../simulation/mutant.js';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { runBounded, WITH_TYPESCRIPT } from '../../support/run-bounded.js';
import { summarize } from './part.js';

/** Ignores SIGTERM, and hangs. Its child listens on a port for as long as it lives. */
const HANGS = `
  process.on('SIGTERM', () => {});
  const listen = "net.createServer().listen(0, '127.0.0.1', function () { console.log(this.address().port + '') })";
  child_process.spawn(process.execPath, ['-e', listen], { stdio: 'inherit' });
  for (;;);`;

const isRefused = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.destroy());
    socket.on('error', () => undefined).on('close', resolve);
  });

describe('test:long', () => {
  it('ends a program that hangs, and its children', async () => {
    let port = 0;
    // On a busy machine, the child may not have started by the timeout.
    for (let timeoutMs = 500; port === 0; timeoutMs *= 2) {
      const { isTimedOut, output } = await runBounded(['-e', HANGS], { cwd: ROOT, timeoutMs });
      expect(isTimedOut).toBe(true);
      port = Number(output);
    }

    await eventually(() => isRefused(port), HANG_TIMEOUT_MS);
  });

  it('fails if its parts have no time to do anything', async () => {
    const program = [
      ...WITH_TYPESCRIPT,
      'test/chaos/long/run.ts',
      '--minutes',
      '0.01',
      '--only',
      'mutations,simulation',
    ];
    const { code, output } = await runBounded(program, { cwd: ROOT, timeoutMs: HANG_TIMEOUT_MS });

    expect(output).toMatch(/DID NOTHING +mutations[^]+DID NOTHING +simulation, quorum[^]+0 passed, 8 failed/u);
    expect(code).toBe(1);
  });

  it('fails after a finding, and prints the command that replays it', () => {
    const good = { name: 'good', done: { worlds: 1 }, problems: [] };
    const bad = { ...good, name: 'bad', problems: [{ what: 'two holders', replay: 'npm run again' }] };

    expect(summarize('', [good]).hasPassed).toBe(true);
    expect(summarize('', [good, bad])).toEqual({
      hasPassed: false,
      text: expect.stringContaining('bad: two holders\n  replay: npm run again'),
    });
  });
});
