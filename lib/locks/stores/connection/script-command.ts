import type { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { Redis } from 'ioredis';
import type { Script } from './script.interface.js';
import { withDelay } from './grace.js';
import type { Command, CommandSender, OpenSession } from './command.interface.js';

export interface ScriptCall<Outcome> {
  readonly script: Script;
  readonly keys: readonly string[];
  readonly args: readonly string[];
  /** Decodes the reply, and may throw a `StoreFailure`. If `isResent`, the server may have run the script twice. */
  readonly decode: (reply: unknown, isResent: boolean) => Outcome;
  /** Whether the write may be delayed until the end of the event-loop turn. See `WriteBatches`. */
  readonly mayLinger?: boolean | undefined;
  /** Called right after the script was written, so that further commands can follow it on the same session. */
  readonly onSent?: ((session: OpenSession) => void) | undefined;
}

/** Runs a script. Rejects with a `StoreFailure`. */
export function runScript<Outcome>(
  connection: CommandSender,
  { script, keys, args, decode, mayLinger, onSent }: ScriptCall<Outcome>,
): Promise<Outcome> {
  return new Promise((resolve, onFailure) => {
    const command: Command = {
      script,
      substitute: undefined,
      isIdempotent: script.isIdempotent,
      mayLinger,
      isResent: false,
      sentAtMs: 0,
      onFailure,
      send: (session) => {
        const reply = session.run(command.substitute ?? script, keys, args);
        onSent?.(session);
        return reply;
      },
      onReply: (reply) => {
        try {
          const mayHaveRunTwice = command.isResent && command.wasRefused !== true;
          resolve(withDelay(decode(reply, mayHaveRunTwice), command));
        } catch (failure) {
          command.onFailure(failure as StoreFailure);
        }
      },
    };

    connection.send(command);
  });
}

/**
 * Runs a command that is not one of the scripts. Rejects with a `StoreFailure`. Unless the command is marked as not
 * idempotent, it is resent once if its session breaks.
 */
export function runCommand(
  connection: CommandSender,
  execute: (client: Redis) => Promise<unknown>,
  { isIdempotent = true } = {},
): Promise<unknown> {
  return new Promise((onReply, onFailure) => {
    const send: Command['send'] = ({ client }) => execute(client);
    connection.send({ send, isIdempotent, isResent: false, sentAtMs: 0, onReply, onFailure });
  });
}
