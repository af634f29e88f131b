import { ticketFor } from '../../../../lib/locks/engine/holder/ticket.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import type { HandOffWatch } from '../watchers/hand-off-watch.js';
import type { Holding } from '../watchers/watched.js';

/** A queued job that carries the ticket of a handed-off lock. */
export interface Job {
  readonly key: string;
  readonly terms: Pick<AcquireOptions, 'ticket' | 'permits'>;
}

/** Chance that a job has the latest ticket. Other jobs get any earlier ticket, as if delayed or redelivered. */
const LATEST = 0.7;
/** Chance that a job has a forged ticket, or the ticket of another key. */
const WRONG = 0.1;
/** A ticket in the right format for a lock that never existed. */
const FORGED = ticketFor('host:1:abc#1');

/** Carries hand-off tickets from caller to caller, like a job queue. */
export class HandOffs {
  readonly #tickets: { readonly key: string; readonly ticket: string }[] = [];

  /** `chance`: how often callers hand their lock off, and how often they take a job, from 0 to 1. */
  constructor(
    readonly chance: number,
    readonly watch: HandOffWatch,
    private readonly random: () => number,
  ) {}

  /** Queues a holder's ticket, which is valid for `ttl` ms. `since`: when the holder called `handOff()`. */
  send(holding: Holding, handOff: { readonly ticket: string; readonly ttl: number; readonly since: number }): void {
    this.watch.onHandedOff(holding, handOff);
    this.#tickets.push({ key: holding.lock.key, ticket: handOff.ticket });
  }

  /** Picks a job for the next caller. Returns `undefined` if that caller is to acquire without a ticket. */
  receive(): Job | undefined {
    const { random } = this;
    if (random() >= this.chance) return undefined;
    const found = random() < LATEST ? this.#tickets.at(-1) : this.#tickets[Math.floor(random() * this.#tickets.length)];
    if (found === undefined) return undefined;
    const { key, ticket } = found;
    if (random() >= WRONG) return { key, terms: { ticket, permits: 1 } };
    if (random() < 0.5) return { key, terms: { ticket: FORGED, permits: 1 } };
    return { key: key === 'a' ? 'b' : 'a', terms: { ticket, permits: 1 } };
  }
}
