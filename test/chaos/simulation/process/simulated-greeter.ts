import type { ServerChange } from '../../../../lib/locks/engine/store/server-change.interface.js';
import { ServerHistory, type ChangeContext } from '../../../../lib/locks/stores/redis/server-history.js';
import type { ScriptArgs } from '../../../../lib/locks/stores/scripts/define-script.js';
import { decodeGreet, GREET } from '../../../../lib/locks/stores/scripts/greet.script.js';
import type { Clock } from '../../../../lib/util/time/clock.js';
import { GRACE_KEY, NEWS, type ScriptCall } from '../redis/simulated-redis.js';

export interface GreeterInit extends Pick<ChangeContext, 'send'> {
  readonly clock: Clock;
  /** Runs a script on the open connection, and resolves with its reply. */
  readonly ask: (call: ScriptCall) => Promise<unknown>;
  readonly onChange: (change: ServerChange) => void;
}

/** Stands in for the real `Greeter`, which needs a socket. The real `ServerHistory` makes all decisions. */
export class SimulatedGreeter {
  readonly #history: ServerHistory;
  #unannounced: ServerChange | undefined;

  constructor(private readonly init: GreeterInit) {
    this.#history = new ServerHistory(init.clock);
  }

  /** The handshake of a new connection. */
  get greeting(): ScriptCall {
    return greetingWith(this.#history.greetingArgs);
  }

  noteDown(): void {
    this.#history.noteDown();
  }

  /** Records the server that has replied to the greeting. Returns the ms of grace that are left. */
  adopt(reply: unknown, heardAt: () => number): number {
    const { send, ask } = this.init;
    const greeting = decodeGreet(reply);
    this.#unannounced = this.#history.record(greeting, heardAt, {
      broadcastChannel: NEWS,
      concerns: () => true,
      send,
      greet: (_, args) => ask(greetingWith(args)).then(decodeGreet),
    });
    return this.#history.graceLeftMs;
  }

  announceChange(): void {
    const change = this.#unannounced;
    this.#unannounced = undefined;
    if (change !== undefined) this.init.onChange(change);
  }
}

function greetingWith(args: ScriptArgs): ScriptCall {
  return { script: GREET, keys: [GRACE_KEY], args };
}
