import { HEALTH_KEY } from '../../../api/constants.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { ForbiddenKey, KeyCollision, Refusal } from '../connection/refusals.js';
import { NO_LOCK } from './redis-keys.js';
import { RefusalReports, type RefusalListener } from './refusal-reports.js';
import { atNode } from './server-monitor.js';

/** How often to test whether a server still refuses locks. An idle process notices a recovery within this time. */
const TRIAL_INTERVAL_MS = 2_000;

/**
 * The end of a quarantine is calculated from each reply, so it varies with the delay of that reply. If it moves by more
 * than this, the server has lost its data again, or an operator has shortened the quarantine.
 */
const QUARANTINE_TOLERANCE_MS = 5_000;

export interface RefusalWatchInit {
  readonly listener: RefusalListener;
  /** The address of the server that has this lock. */
  readonly addressOf: (key: string) => string;
  /** Tests whether the server would grant this lock if it were free. Rejects with a `StoreFailure` if not. */
  readonly sendTrial: (key: string) => Promise<unknown>;
  /** Tests whether a server's quarantine has ended. It writes nothing, so it works for a read-only Redis user too. */
  readonly checkQuarantine: () => Promise<unknown>;
  /** Called if a trial finds a quorum server without a node ID. All trials fail until the server gets an ID. */
  readonly onEmpty?: () => void;
}

interface RefusingServer {
  /** The lock key to test next: the last one that the server has refused or granted. */
  key: string;
  reason: Error;
  isQuarantined: boolean;
  /** The trial in flight. Never rejects. */
  trial?: Promise<void> | undefined;
}

/**
 * Tracks which of a store's servers reply but refuse locks, for example because their memory is full.
 *
 * A server is only tracked once it has refused a command, so healthy servers get no extra traffic. It then gets
 * periodic *trials*, commands that test whether it would grant a lock, until one passes. Without them, a process that
 * needs no more locks would never see the recovery.
 */
export class RefusalWatch {
  /** The servers that refuse locks, by address. */
  readonly #refusing = new Map<string, RefusingServer>();
  /** The tests in flight that check whether a server's ACL forbids other keys too, by the server's address. */
  readonly #keyTrials = new Map<string, Promise<void>>();
  readonly #reports: RefusalReports;
  #trialTimer: NodeJS.Timeout | undefined;
  /** When the last reported quarantine ends, by `Date.now()`. */
  #quarantineEndsAt = 0;
  #isStopped = false;

  constructor(private readonly init: RefusalWatchInit) {
    this.#reports = new RefusalReports(init.listener);
  }

  /** Why one of the servers refuses locks, if any does. */
  get reason(): Error | undefined {
    const [first] = this.#refusing.values();
    return first?.reason;
  }

  /** Notes the outcome of a lock attempt: a refusal, or a success on a server that was refusing locks. */
  watchAttempt(key: string, attempt: Promise<{ readonly status: string }>): void {
    attempt.then(
      ({ status }) => {
        if (this.#refusing.size > 0 && status === 'acquired') this.#noteGrant(key);
      },
      (failure: unknown) => this.noteFailure(key, failure),
    );
  }

  /** Records a failed lock command if the server refused it. Outages and callers' errors are ignored. */
  noteFailure(key: string, failure: unknown): void {
    if (this.#isStopped || !(failure instanceof StoreFailure)) return;

    const { quarantineLeftMs } = failure;
    if (failure instanceof KeyCollision) this.#reports.noteCollision(key, failure);
    else if (failure instanceof ForbiddenKey) this.#noteForbidden(key, failure);
    else if (failure instanceof Refusal) this.#markRefusing(key, failure);
    else if (quarantineLeftMs !== undefined) this.#markRefusing(key, this.#describeQuarantine(quarantineLeftMs));
  }

  /** Tests whether the servers that refuse locks grant them again. Joins any test that is in flight. Never rejects. */
  async retry(): Promise<void> {
    const trials = [...this.#refusing].map(([address, server]) => (server.trial ??= this.#runTrial(address, server)));
    await Promise.all(trials);
    await Promise.all(this.#keyTrials.values());
  }

  stop(): void {
    this.#isStopped = true;
    this.#refusing.clear();
    clearInterval(this.#trialTimer);
    this.#reports.stop();
  }

  /**
   * Tests a server again if it was refusing locks and has just granted one. That alone does not prove a recovery,
   * because a server whose memory is full still passes locks on to waiters.
   */
  #noteGrant(key: string): void {
    const address = this.init.addressOf(key);
    const server = this.#refusing.get(address);
    if (server === undefined) return;

    server.key = key;
    server.trial ??= this.#runTrial(address, server);
  }

  #noteForbidden(key: string, failure: ForbiddenKey): void {
    const address = this.init.addressOf(key);
    if (!this.#keyTrials.has(address)) this.#keyTrials.set(address, this.#tryOtherKey(address, key, failure));
  }

  /**
   * After the ACL has forbidden `key`, tries an unrelated key. Only if that is refused too is the whole server marked
   * as refusing locks. Never rejects.
   */
  async #tryOtherKey(address: string, key: string, failure: ForbiddenKey): Promise<void> {
    const otherFailure = await this.init.sendTrial(this.#unusedKeyAt(address)).then(
      () => undefined,
      (error: unknown) => error,
    );
    this.#keyTrials.delete(address);
    if (this.#isStopped) return;

    if (otherFailure instanceof Refusal) {
      this.#markRefusing(key, otherFailure);
    } else if (otherFailure === undefined) {
      if (key !== NO_LOCK) this.#reports.noteForbidden(key, failure);
      this.#clearRefusal(address);
    }
  }

  /**
   * Returns an unused key that maps to this server, because each Cluster node has its own ACL. The numbered keys cover
   * every hash slot, so the loop ends.
   */
  #unusedKeyAt(address: string): string {
    let key = HEALTH_KEY;
    for (let number = 0; this.init.addressOf(key) !== address; number += 1) key = `${HEALTH_KEY}:${number}`;
    return key;
  }

  /**
   * Tests whether the server grants locks again, and clears its refusal if so. After a failover, the trial goes to the
   * new master. If that one refuses too, its refusal replaces the old server's.
   */
  async #runTrial(address: string, server: RefusingServer): Promise<void> {
    const { key, isQuarantined } = server;
    const trial = isQuarantined ? this.init.checkQuarantine() : this.init.sendTrial(key);
    const hasPassed = await trial.then(
      () => true,
      (failure: unknown) => {
        this.noteFailure(key, failure);
        if ((failure as StoreFailure).quarantine === 'no id') this.init.onEmpty?.();
        return false;
      },
    );

    server.trial = undefined;
    const successor = this.init.addressOf(key);
    if (hasPassed || (successor !== address && this.#refusing.has(successor))) this.#clearRefusal(address);
  }

  #markRefusing(key: string, cause: Error): void {
    const address = this.init.addressOf(key);
    const reason = atNode(address, cause);
    const isQuarantined = !(cause instanceof Refusal);
    this.#refusing.set(address, Object.assign(this.#refusing.get(address) ?? {}, { key, reason, isQuarantined }));

    this.#trialTimer ??= setInterval(() => void this.retry(), TRIAL_INTERVAL_MS).unref();
    this.#reports.noteRefusal(reason);
  }

  #clearRefusal(address: string): void {
    if (!this.#refusing.delete(address) || this.#refusing.size > 0) return;

    clearInterval(this.#trialTimer);
    this.#trialTimer = undefined;
    this.#reports.noteEnd();
  }

  #describeQuarantine(leftMs: number): Error {
    const endsAt = Date.now() + leftMs;
    if (Math.abs(endsAt - this.#quarantineEndsAt) > QUARANTINE_TOLERANCE_MS) this.#quarantineEndsAt = endsAt;

    return new Error(`it has lost its data, and is in quarantine until ${new Date(this.#quarantineEndsAt).toJSON()}`);
  }
}
