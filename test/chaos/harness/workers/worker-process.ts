import { fork, type ChildProcess } from 'node:child_process';
import { guard } from '../../../../tools/redis-server/guardian.js';
import type { History, Message, Section } from '../checker/history.js';
import type { Register } from '../checker/tokens.js';
import { now } from '../clock.mjs';

const WORKER = new URL('./worker.mjs', import.meta.url);

/** `connection`, `shutdownGrace`, `commandTimeout`, `minReplicas`, `quantum` and `defaults` are module options. */
export interface WorkerOptions {
  /** Unique among the workers of a history. */
  readonly name: string;
  /** The main file of the package build that the worker imports. */
  readonly library: string;
  readonly connection: unknown;
  /** How long holders may continue after SIGTERM, in ms. Default: 0. */
  readonly shutdownGrace?: number;
  readonly commandTimeout?: number;
  readonly minReplicas?: number;
  readonly quantum?: { readonly ms: number };
  readonly defaults?: object;
  /** The URL of the script that starts the worker's callers. Default: `crowd.mjs`. */
  readonly role?: string;
  /** Passed to the `begin()` function of the `role` script. */
  readonly settings: object;
  readonly history: History;
  readonly register: Register;
}

/** An app in its own process whose callers take locks. The history records everything that happens to them. */
export class WorkerProcess {
  readonly name: string;
  readonly child: ChildProcess;
  readonly pid: number;
  readonly exited: Promise<NodeJS.Signals | number | null>;
  /** The worker's `ready` message. Undefined until the worker takes locks. */
  about: Message | undefined;
  /** How many locks the worker has acquired. */
  got = 0;
  /** How many calls ended with each outcome or error code. */
  readonly outcomes: Record<string, number> = {};
  readonly #options: WorkerOptions;

  constructor(options: WorkerOptions) {
    const { name, library, connection, shutdownGrace = 0, commandTimeout, defaults = {}, settings, history } = options;
    const { minReplicas, quantum, role = new URL('./crowd.mjs', import.meta.url).href } = options;
    this.#options = options;
    this.name = name;
    const ofModule = { connection, shutdownGrace, commandTimeout, minReplicas, quantum, defaults };
    const init = JSON.stringify({ name, library, role, settings, ...ofModule });
    this.child = fork(WORKER, [init], { stdio: ['ignore', 2, 2, 'ipc'], execArgv: [] });
    this.pid = this.child.pid ?? 0;
    // Starts a guardian process, which kills the worker if this process dies first.
    const guardian = guard(this.pid, '');
    this.exited = new Promise((resolve) => {
      this.child.once('exit', (code, signal) => {
        guardian.kill('SIGKILL');
        history.workerEnded(name, now());
        resolve(signal ?? code);
      });
    });
    this.child.on('message', (message: Message) => this.#onMessage(message));
    // Sending a message to a process that has just ended emits an error, which is harmless.
    this.child.on('error', () => undefined);
  }

  get isReady(): boolean {
    return this.about !== undefined;
  }

  /** The error codes of all calls that failed. */
  get failures(): string[] {
    const codes = Object.entries(this.outcomes).filter(([name]) => name.startsWith('LOCK_'));
    return codes.flatMap(([name, count]) => Array.from({ length: count }, () => name));
  }

  kill(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  send(message: Message): void {
    if (this.child.connected) this.child.send(message);
  }

  #onMessage(message: Message): void {
    const { history } = this.#options;
    if (message.type === 'write') this.#write(message);
    else if (message.type === 'ready') {
      this.about = message;
      history.workerReady(this.name, now());
    } else {
      if (message.type === 'beat') this.#count(message.counts as Record<string, number>);
      history.note(this.name, message);
    }
  }

  #count(counts: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(counts)) this.outcomes[name] = (this.outcomes[name] ?? 0) + count;
  }

  #write(message: Message): void {
    const { history, register } = this.#options;
    const { id, section, phase } = message;
    if (phase === 'begin') {
      this.got += 1;
      history.begin(this.name, message);
    }
    const reason = register.tryWrite(history.sections.get(section) as Section);
    if (reason !== undefined) history.refusals.push({ section, phase, at: now(), ...reason });
    this.send({ type: 'ack', id, isAccepted: reason === undefined });
  }
}
