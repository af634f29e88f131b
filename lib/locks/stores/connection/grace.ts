import { MAX_GRACE_DELAY_MS } from '../../../api/constants.js';
import { steadyNow, type Clock, type Timer } from '../../../util/time/clock.js';
import { GracePeriodFailure, type StoreFailure } from '../../engine/store/store-failure.js';
import type { Script } from './script.interface.js';

/** A command, as far as a grace period affects it. */
export interface GraceCommand {
  /** Says what happens to the command during a grace period. A command without a script runs as usual. */
  readonly script?: Pick<Script, 'inGrace'>;
  /** Set by `Grace`: the script that the command has to run instead of its own. */
  substitute?: Script | undefined;
  /** Set by `Grace`: for how many ms it has delayed the command. */
  heldBackMs?: number | undefined;
  /** Whether an earlier session has left the command unanswered, so that a server may have executed it. */
  readonly isResent?: boolean;
  onFailure(failure: StoreFailure): void;
}

/**
 * The grace period of a server that may have lost locks. Until it ends, a connection sends no command that would let a
 * new caller in, so holders can reclaim their leases first. NFS does the same after a restart of its server (RFC 7530,
 * section 9.6.2). A command fails as soon as it is clear that it would have to wait for more than `MAX_GRACE_DELAY_MS`.
 */
export class Grace<Command extends GraceCommand> {
  /** The commands that wait for the end, each with the time at which it began to wait. */
  readonly #heldBack = new Map<Command, number>();
  #endsAt = -Infinity;
  /** Set while the period lasts. */
  #timer: Timer;

  /** @param send - called at the end of the period with each command that has waited, in their order. */
  constructor(
    private readonly clock: Clock,
    private readonly send: (command: Command) => void,
  ) {}

  /** Milliseconds until the period ends. Negative after its end, and `-Infinity` if there was none. */
  get endsIn(): number {
    return this.#endsAt - steadyNow(this.clock);
  }

  get isRunning(): boolean {
    return this.#timer !== undefined;
  }

  /** Makes the period last at least `ms` from now. */
  extend(ms: number): void {
    if (ms <= Math.max(0, this.endsIn)) return;

    this.#endsAt = steadyNow(this.clock) + ms;
    for (const [command, since] of this.#heldBack) {
      if (this.#mayWait(command, since)) continue;

      this.#heldBack.delete(command);
      command.onFailure(restartFailure(command));
    }
    this.#setTimer();
  }

  /** Returns `true` if the command may be written now. Otherwise, the command has failed, or is sent at the end. */
  tryAdmit(command: Command): boolean {
    const rule = this.isRunning ? command.script?.inGrace : undefined;

    if (rule !== 'waits' && rule !== 'fails') {
      command.substitute = rule;
      return true;
    }

    const now = steadyNow(this.clock);
    if (rule === 'waits' && this.#mayWait(command, now)) {
      this.#heldBack.set(command, now);
      if (this.#heldBack.size === 1) this.#setTimer();
    } else {
      command.onFailure(restartFailure(command));
    }
    return false;
  }

  /** Sends the commands that have waited. A connection that has closed calls this early, and then rejects them. */
  end(): void {
    this.clock.clearTimer(this.#timer);
    this.#timer = undefined;

    const now = steadyNow(this.clock);
    const heldBack = [...this.#heldBack];
    this.#heldBack.clear();
    for (const [command, since] of heldBack) {
      command.heldBackMs = (command.heldBackMs ?? 0) + now - since;
      this.send(command);
    }
  }

  #mayWait({ heldBackMs = 0 }: Command, since: number): boolean {
    return heldBackMs + this.#endsAt - since <= MAX_GRACE_DELAY_MS;
  }

  /** The timer only keeps the process alive while a command waits for it. */
  #setTimer(): void {
    const keepAlive = this.#heldBack.size > 0 ? 'process' : 'background';
    this.clock.clearTimer(this.#timer);
    this.#timer = this.clock.setTimer(Math.max(0, Math.ceil(this.endsIn)), () => this.end(), keepAlive, 'steady');
  }
}

function restartFailure({ isResent }: GraceCommand): StoreFailure {
  return new GracePeriodFailure(isResent === true ? 'unknown' : 'no');
}

/** Adds `heldBackMs` to a command's outcome. If the command was held back, its lease began that much later. */
export function withDelay<Outcome>(outcome: Outcome, { heldBackMs }: Pick<GraceCommand, 'heldBackMs'>): Outcome {
  return heldBackMs === undefined ? outcome : { ...outcome, heldBackMs };
}
