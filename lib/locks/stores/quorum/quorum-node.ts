import type { Clock } from '../../../util/time/clock.js';
import { Cleaner } from '../../engine/store/cleaner.js';
import { StoreFailure, type LockStore } from '../../engine/store/lock-store.interface.js';
import type { Membership, MemberStore } from './membership.js';
import type { TokenFloor } from './token-floor.js';

/** The servers of a quorum, and what all operations on them share. */
export interface Quorum {
  readonly nodes: readonly QuorumNode[];
  readonly clock: Clock;
  readonly floor: TokenFloor;
}

/** One server of a quorum. Holds commands back until the server is identified, and keeps them in order. */
export class QuorumNode {
  /** Removes the values of failed attempts and released locks from this server, now or when it responds again. */
  readonly cleaner: Cleaner;

  /** The pending request for this server's node ID, if there is one. */
  #identification: Promise<void> | undefined;
  /** How many commands wait for the identification. Later commands must not overtake them. */
  #heldBack = 0;

  constructor(
    readonly store: MemberStore,
    clock: Clock,
    private readonly membership: Membership,
  ) {
    this.cleaner = new Cleaner(store, clock);
    store.onEmpty?.(() => void this.#identify().catch(() => undefined));
  }

  /** Runs the command as soon as the server is identified. Rejects with a `StoreFailure`. */
  send<Reply>(command: (store: LockStore) => Promise<Reply>): Promise<Reply> {
    const canSendNow = this.#heldBack === 0 && this.membership.isIdentified(this.store);
    const reply = canSendNow ? command(this.store) : this.#sendWhenIdentified(command);

    // A server that has lost its node ID needs a new one. Meanwhile it grants nothing, so commands need not wait.
    reply.catch((failure: unknown) => {
      const hasLostId = failure instanceof StoreFailure && failure.quarantine === 'no id';
      if (hasLostId) this.#identify().catch(() => undefined);
    });
    return reply;
  }

  /** If the server is in quarantine, keeps it there for the next `ms`. Works in the background. */
  prolongQuarantine(ms: number): void {
    this.membership.prolongQuarantine(this.store, ms);
  }

  close(): Promise<void> {
    this.cleaner.stop();
    return this.store.close();
  }

  #sendWhenIdentified<Reply>(command: (store: LockStore) => Promise<Reply>): Promise<Reply> {
    this.#heldBack += 1;
    const identified = this.#identify().finally(() => {
      this.#heldBack -= 1;
    });
    return identified.then(() => command(this.store));
  }

  #identify(): Promise<void> {
    this.#identification ??= this.membership.identify(this.store).finally(() => {
      this.#identification = undefined;
    });
    return this.#identification;
  }
}
