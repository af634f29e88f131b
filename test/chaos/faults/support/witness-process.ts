import { fork, type ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { cleanUp } from '../../../support/clean-up.js';
import { compileOnce } from '../../../support/run-compiled.js';

type Request = 'lockEverywhere' | 'startTraffic' | 'stopTraffic' | 'checkHealth';
type Message = { readonly type: 'line'; readonly line: string } | { readonly type: 'reply'; readonly failure?: string };

/** The log lines that mark the beginning and the end of an outage or a refusal. */
const TROUBLES = {
  outage: { begin: /connection to .* failed|authentication failed/u, end: /connection to [\w ]+ is back/u },
  refusal: { begin: /refuses locks/u, end: /grants locks again/u },
};
const QUORUM_SERVER = /server (\d+ of \d+)/iu;

/** An app in its own process, seen as an operator sees it: through its log and its health check. */
export class Witness {
  /** How many outages and refusals the log has reported. */
  readonly logged = { outage: 0, refusal: 0 };
  /** The first log line of each outage or refusal whose end has not been logged, by its kind and server. */
  readonly #open = new Map<string, string>();
  readonly #events = new EventEmitter();

  private constructor(
    readonly name: string,
    private readonly child: ChildProcess,
  ) {
    child.on('message', (message: Message) => {
      if (message.type === 'line') this.#read(message.line);
      else this.#events.emit('reply', message.failure);
    });
    child.on('exit', () => this.#events.emit('reply', 'the process has ended'));
    cleanUp(() => void child.kill('SIGKILL'));
  }

  static async start(name: string, options: RedisLockModuleOptions): Promise<Witness> {
    const library = await compileOnce('chaos/faults/support/witness-library.ts');
    const init = JSON.stringify({ ...options, library });
    const child = fork(new URL('./witness.mjs', import.meta.url), [init], { execArgv: [] });

    const witness = new Witness(name, child);
    await witness.#nextReply();
    return witness;
  }

  get linesWithoutEnd(): string[] {
    return [...this.#open.values()];
  }

  /** Sends a request to the process, and rejects if it fails there. Only one request may be pending at a time. */
  request(name: Request): Promise<true> {
    this.child.send({ type: 'request', name });
    return this.#nextReply();
  }

  async #nextReply(): Promise<true> {
    const [failure] = (await once(this.#events, 'reply')) as [string?];
    if (failure !== undefined) throw new Error(failure);
    return true;
  }

  #read(line: string): void {
    const server = QUORUM_SERVER.exec(line)?.[1] ?? '';
    for (const kind of ['outage', 'refusal'] as const) {
      const { begin, end } = TROUBLES[kind];
      if (begin.test(line)) {
        this.logged[kind] += 1;
        this.#open.set(`${kind} ${server}`, line);
      } else if (end.test(line)) {
        this.#open.delete(`${kind} ${server}`);
      }
    }
  }
}
