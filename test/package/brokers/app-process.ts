import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import type { Entry, Settings, Step } from './app/protocol.js';

export const NEST_MAJOR = Number(process.env.NEST_MAJOR);

// Performance: the process does little but load Nest, which takes less CPU time with these flags.
const PROGRAM = ['--no-opt', '--min-semi-space-size=16', join(import.meta.dirname, 'app/microservice.js')];

/** A microservice in a process of its own, and what it has reported. */
export class AppProcess {
  output = '';
  hasEnded = false;

  readonly #entries: Entry[] = [];
  readonly #handler: string;
  readonly #child;

  constructor(settings: Settings) {
    this.#handler = `${settings.controller}.handle`;
    this.#child = spawn(process.execPath, [...PROGRAM, JSON.stringify(settings)]);
    this.#child.on('close', () => (this.hasEnded = true));

    const { stdout, stderr } = this.#child;
    createInterface(stdout).on('line', (line) => this.#entries.push(JSON.parse(line)));
    for (const stream of [stdout, stderr]) stream.on('data', (text) => (this.output += text));
  }

  count(step: Step): number {
    return this.#entries.filter(({ kind }) => kind === step).length;
  }

  /** The number of messages whose position in the order of runs differs from their position in the order of arrival. */
  get outOfOrder(): number {
    const routesOf = (step: Step) => this.#entries.filter(({ kind }) => kind === step).map(({ text = '' }) => text);
    const arrived = routesOf('delivery');
    return routesOf('run').filter((route, index) => route !== (arrived[index] ?? '')).length;
  }

  async until(step: Step, count = 1): Promise<void> {
    await eventually(() => this.count(step) >= count || this.hasEnded, HANG_TIMEOUT_MS);
    assert.ok(this.count(step) >= count, `The app has ended before "${step}".`);
  }

  /** For each log line that names the handler, the number of messages that it stands for. */
  logged(level: 'warn' | 'error'): number[] {
    // Nest 10 logs each failed event a second time.
    const isDuplicate = ({ logger }: Entry) => NEST_MAJOR === 10 && logger === 'RpcExceptionsHandler';
    return this.#entries
      .filter((entry) => entry.kind === level && entry.text?.includes(this.#handler) && !isDuplicate(entry))
      .map(({ text = '' }) => Number.parseInt(text) || 1);
  }

  /** Fails if the process hangs, or has crashed. */
  async shutDown(): Promise<void> {
    this.#child.kill('SIGTERM');
    await eventually(() => this.hasEnded);
    assert.equal(this.#child.signalCode, 'SIGTERM');
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}
