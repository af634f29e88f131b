import type { Redis } from 'ioredis';
import type { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { GraceCommand } from './grace.js';
import type { Script } from './script.interface.js';

/** Anything that commands can be sent to: a `Connection`, or one of its sessions. */
export interface CommandSender {
  send(command: Command): void;
}

/** The part of an open session that a command needs to write itself to the socket. */
export interface OpenSession extends CommandSender {
  readonly client: Redis;
  run(script: Script, keys: readonly string[], args: readonly string[]): Promise<unknown>;
}

/** A Redis command with its callbacks. Exactly one of `onReply()` and `onFailure()` is called, once. */
export interface Command extends GraceCommand {
  /** The script that the command runs, which also says how to treat it. Undefined for other commands. */
  readonly script?: Script;
  /** Writes the command to this session. */
  readonly send: (session: OpenSession) => Promise<unknown>;
  /** Whether executing the command twice is harmless. If so, it is resent once when its session breaks. */
  readonly isIdempotent: boolean;
  /** Whether writing the command may be delayed until the end of the event-loop turn. See `WriteBatches`. */
  readonly mayLinger?: boolean | undefined;
  /** Set by `Connection` when a session has left the command unanswered. */
  isResent: boolean;
  /** Set by `Session` if the server refused the command for not being a master, and so did not execute it. */
  wasRefused?: boolean;
  /** Performance: `InFlightCommands` keeps its timestamp here, which saves an allocation for each command. */
  sentAtMs: number;
  onReply(reply: unknown): void;
  onFailure(failure: StoreFailure): void;
}
