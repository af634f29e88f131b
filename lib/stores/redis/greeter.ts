import type { Redis } from 'ioredis';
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
  /** A key that never exists, in a slot of this server. */
  readonly missingKey: () => string;
  readonly history: ServerHistory;
}

export interface ChangeListener extends Omit<ChangeContext, 'greet'> {
  readonly onChange: (change: ServerChange) => void;
  /** Runs a script on the server of this lock. */
  readonly runOn: <T>(key: string, call: ScriptCall<T>) => Promise<T>;
}

/** Runs `GREET` in the handshake of each session of a connection, and reports a restart or a failover. */
export class Greeter {
  /** Several sessions may be opening at once, and only the greeting of the one that gets used counts. */
  readonly #greetings = new WeakMap<Redis, Greeting | undefined>();
  #unannounced: ServerChange | undefined;

  /** @param listener - returns `undefined` if the store keeps no grace periods. */
  constructor(
    private readonly server: GreetedServer,
    private readonly listener: () => ChangeListener | undefined,
  ) {}

  /**
   * Rejects while a server that may have changed cannot reply, as with `CLUSTERDOWN`. Otherwise, that server would grant
   * locks without a grace period as soon as it works.
   */
  async greet(client: Redis): Promise<void> {
    if (this.listener() === undefined) return;

    const { history } = this.server;
    const reply = await client.eval(GREET.lua, 1, this.#graceKey, ...history.greetingArgs).catch((error: unknown) => {
      if (!isReply(error) || (history.hasServer && toStoreFailure(error).transient)) throw error;
    });
    this.#greetings.set(client, decodeGreet(reply));
  }

  /** Records the server of the session that the connection uses from now on. Returns the ms of grace that are left. */
  adopt(session: Session): number {
    const listener = this.listener();
    if (listener === undefined) return 0;

    const greet = (key: string, args: ScriptArgs): Promise<Greeting | undefined> =>
      listener.runOn(key, { script: GREET, keys: [this.#graceKey], args, decode: decodeGreet });
    const greeting = this.#greetings.get(session.client);
    this.#unannounced = this.server.history.record(greeting, () => session.lastAnsweredAt, { ...listener, greet });
    return greeting?.grace?.leftMs ?? 0;
  }

  /** Reports the change that `adopt()` has found, if any. Call it once the connection accepts commands. */
  announceChange(): void {
    const change = this.#unannounced;
    this.#unannounced = undefined;
    if (change !== undefined) this.listener()?.onChange(change);
  }

  get #graceKey(): string {
    return `${this.server.missingKey()}-grace`;
  }
}
