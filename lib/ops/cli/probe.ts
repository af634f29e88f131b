import type { Redis } from 'ioredis';
import { checkWritable } from '../../locks/stores/connection/check-writable.js';
import type { ClientFactory } from '../../locks/stores/connection/client-factory.js';
import { Connection } from '../../locks/stores/connection/connection.js';
import { isReply } from '../../locks/stores/connection/redis-failure.js';
import { runCommand, runScript } from '../../locks/stores/connection/script-command.js';
import type { Script } from '../../locks/stores/connection/script.interface.js';
import { keyOf, keysOf, type KeySpace } from '../../locks/stores/redis/redis-keys.js';
import type { LockPart, LockScript } from '../../locks/stores/scripts/define-script.js';
import { OPERATOR_TIMEOUT_MS } from './operator-store.js';

/** One server, and the lock whose keys a probe uses there. */
export interface ProbedServer {
  readonly clients: ClientFactory;
  readonly space: KeySpace;
  readonly key: string;
  /** Whether it is used as one of the masters of a Cluster. Default: `false`. */
  readonly isOfCluster?: boolean;
}

/** A connection to one server, made as the module makes its own. Methods reject with a `StoreFailure`. */
export class Probe {
  readonly #connection: Connection;

  constructor(readonly server: ProbedServer) {
    this.#connection = new Connection({
      createClient: server.clients.createClient,
      isBackground: false,
      commandTimeout: OPERATOR_TIMEOUT_MS,
      handshake: (client) => checkWritable(client, keyOf(server.space, server.key, 'offers')),
    });
  }

  keys(...parts: readonly LockPart[]): readonly string[] {
    return keysOf(this.server.space, this.server.key, parts);
  }

  send(command: (client: Redis) => Promise<unknown>): Promise<unknown> {
    return runCommand(this.#connection, command);
  }

  /** Sends a command that a server or a proxy may refuse, even by closing the connection. Never rejects. */
  sendOptional(command: (client: Redis) => Promise<unknown>): Promise<unknown> {
    return runCommand(this.#connection, command, { isIdempotent: false }).catch(() => undefined);
  }

  /** Shows whether the server accepts a script with these keys. It does not touch them. */
  runEmptyScript(keys: readonly string[]): Promise<unknown> {
    return this.send((client) => client.eval('return 1', keys.length, ...keys));
  }

  run(script: Script, keys: readonly string[], args: readonly string[] = []): Promise<unknown> {
    return runScript(this.#connection, { script, keys, args, decode: (reply) => reply });
  }

  /** @param marker - makes the script treat the server as one of a quorum. */
  runOnLock<Outcome>(script: LockScript<Outcome>, args: readonly string[], marker?: string): Promise<Outcome> {
    const keys = keysOf(this.server.space, this.server.key, script.keys, marker);
    return runScript(this.#connection, { script, keys, args, decode: script.decode });
  }
}

/** Whether the server has replied with this failure. Otherwise the connection is at fault. */
export function isRejection(failure: unknown): boolean {
  return isReply((failure as Error).cause);
}
