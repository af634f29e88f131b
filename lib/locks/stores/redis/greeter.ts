import type { Redis } from 'ioredis';
import { nativeClock } from '../../../util/time/clock.js';
import type { ServerChange } from '../../engine/store/server-change.interface.js';
import { isReply, toStoreFailure } from '../connection/redis-failure.js';
import type { ScriptCall } from '../connection/script-command.js';
import type { Session } from '../connection/session.js';
import type { ScriptArgs } from '../scripts/define-script.js';
import { decodeGreet, GREET, type Greeting } from '../scripts/greet.script.js';
import type { ChangeContext, ServerHistory } from './server-history.js';

/** The server behind a connection for commands. */
export interface GreetedServer {
  /** The address of a Cluster's master, or `WHOLE_STORE`. */
  readonly address: string;
  /** Keys that never exist, each in another slot of this server. All processes get the same ones. */
  readonly missingKeys: () => readonly [string, ...string[]];
  readonly history: ServerHistory;
}

export interface ChangeListener extends Omit<ChangeContext, 'greet'> {
  readonly onChange: (change: ServerChange) => void;
  /** Runs a script on the server of this lock. */
  readonly runOn: <T>(key: string, call: ScriptCall<T>) => Promise<T>;
}

/** The reply to `GREET`, and the key of its note. `'failed'` if the server could not reply for the time being. */
type Result = { readonly greeting: Greeting | undefined; readonly key: string } | 'failed';

/** The delay before a failed greeting is repeated. */
const RETRY_MS = 1_000;

/** Runs `GREET` in the handshake of each session of a connection, and reports a restart or a failover. */
export class Greeter {
  /** Several sessions may be opening at once, and only the greeting of the one that gets used counts. */
  readonly #results = new WeakMap<Redis, Result>();
  #unannounced: ServerChange | undefined;

  /** @param listener - returns `undefined` if the store has no grace period after a restart or a failover. */
  constructor(
    private readonly server: GreetedServer,
    private readonly listener: () => ChangeListener | undefined,
  ) {}

  /**
   * Runs `GREET` on a new client. If the server replies with a transient error such as `CLUSTERDOWN`, and may have
   * replaced a server that the process knew, this rejects. Otherwise the process would acquire locks there as soon as
   * the server works, and leave earlier holders no time to restore theirs. If the process knew no earlier server, this
   * resolves, and callers get the error from their own commands.
   */
  async greet(client: Redis): Promise<void> {
    if (this.listener() === undefined) return;

    const result = await this.#ask(client, this.server.missingKeys()).catch((error: unknown): Result => {
      if (!isReply(error) || this.server.history.hasServer) throw error;
      return 'failed';
    });
    this.#results.set(client, result);
  }

  /**
   * Records the server of the session that the connection uses from now on. Returns how many ms are left of that
   * server's grace period after a restart or a failover.
   */
  adopt(session: Session): number {
    const listener = this.listener();
    const result = this.#results.get(session.client);
    if (listener === undefined || result === undefined) return 0;
    if (result === 'failed') {
      this.#greetLater(session);
      return 0;
    }

    const greet = (key: string, args: ScriptArgs): Promise<Greeting | undefined> =>
      listener.runOn(key, { script: GREET, keys: [result.key], args, decode: decodeGreet });
    const heardAt = (): number => session.lastAnsweredAt;
    this.#unannounced = this.server.history.record(result.greeting, heardAt, { ...listener, greet });
    return this.server.history.graceLeftMs;
  }

  /** Reports the change that `adopt()` has found, if any. Call it once the connection accepts commands. */
  announceChange(): void {
    const change = this.#unannounced;
    this.#unannounced = undefined;
    if (change !== undefined) this.listener()?.onChange(change);
  }

  /**
   * Sends `GREET` with one key after the other until it succeeds, because a key's Cluster slot may be migrating. After
   * a permanent error, the result has no `greeting`.
   */
  async #ask(client: Redis, [missingKey, ...others]: readonly string[]): Promise<Result> {
    const key = `${missingKey}-grace`;
    try {
      return { key, greeting: decodeGreet(await client.eval(GREET.lua, 1, key, ...this.server.history.greetingArgs)) };
    } catch (error) {
      if (!isReply(error)) throw error;
      if (!toStoreFailure(error).transient) return { key, greeting: undefined };
      if (others.length === 0) throw error;
      return this.#ask(client, others);
    }
  }

  /** Retries a failed greeting. Until the process has identified its server, it would not notice a restart. */
  #greetLater(session: Session): void {
    const greet = (): void => {
      if (session.closedSignal.aborted) return;

      const adopt = (): unknown => session.closedSignal.aborted || this.adopt(session);
      this.greet(session.client).then(adopt, () => undefined);
    };
    nativeClock.setTimer(RETRY_MS, greet, 'background');
  }
}
