// Minimal fakes of an ioredis client and a server, with just what `Session` needs. They run on Jest's fake timers.
import { EventEmitter } from 'node:events';

const ignore = (): void => undefined;

/** Creates a Redis error reply, as ioredis reports it. */
export const refusal = (message: string): Error => Object.assign(new Error(message), { name: 'ReplyError' });

/** A server or a Sentinel. A frozen one accepts connections and replies when it resumes. A dead one refuses them. */
export abstract class Host {
  readonly clients = new Set<Client>();
  state: 'up' | 'frozen' | 'dead' = 'up';
  /** When `state` last changed. */
  since = performance.now();
  /** How much longer than usual each round trip takes, in ms. */
  distance = 0;
  readonly #backlog: (() => void)[] = [];

  constructor(readonly address: string) {}

  /** Returns the reply, or a `refusal()`. */
  abstract execute(command: string, client: Client): unknown;

  become(state: Host['state']): void {
    if (this.state === 'dead' || this.state === state) return;
    this.state = state;
    this.since = performance.now();

    if (state === 'up') for (const work of this.#backlog.splice(0)) work();
    if (state === 'dead') this.cutConnections();
  }

  cutConnections(): void {
    for (const client of this.clients) client.break();
  }

  whenUp(work: () => void): void {
    if (this.state === 'up') work();
    else this.#backlog.push(work);
  }
}

/** One connection. As in ioredis, a lost socket rejects each pending command before the client emits `end`. */
export class Client extends EventEmitter {
  readonly stream = { ref: ignore, unref: ignore, on: ignore, cork: ignore, uncork: ignore, destroy: ignore };
  isOpen = true;
  readonly #rejects = new Set<(error: Error) => void>();

  constructor(
    readonly host: Host | undefined,
    /** The name of the process that opened this connection. */
    readonly owner: string,
    private readonly roundTripMs: number,
  ) {
    super();
  }

  async connect(): Promise<void> {
    await new Promise((resolve) => setTimeout(resolve, this.roundTripMs));
    if (!this.isOpen) return;

    if (this.host === undefined || this.host.state === 'dead') {
      this.emit('error', new Error('connect ECONNREFUSED'));
      this.break();
    } else {
      this.host.clients.add(this);
      this.emit('ready');
    }
  }

  call(...words: readonly string[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const execute = (): void => {
        if (!this.isOpen) return;
        this.#rejects.delete(reject);

        const reply = this.host?.execute(words.join(' '), this);
        if (reply instanceof Error) reject(reply);
        else resolve(reply);
      };
      this.#rejects.add(reject);
      setTimeout(() => this.host?.whenUp(execute), this.roundTripMs);
    });
  }

  subscribe(channel: string): Promise<unknown> {
    return this.call('subscribe', channel);
  }

  /** The process closes the connection. */
  disconnect(): void {
    if (this.isOpen) this.emit('left');
    this.break();
  }

  break(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.host?.clients.delete(this);

    for (const reject of this.#rejects) reject(new Error('Connection is closed.'));
    queueMicrotask(() => this.emit('end'));
  }
}
