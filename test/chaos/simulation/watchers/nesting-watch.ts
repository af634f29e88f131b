import { AsyncLocalStorage } from 'node:async_hooks';
import { COMMAND_TIMEOUT_MS } from '../../../../lib/api/constants.js';
import { RedisLockError } from '../../../../lib/api/errors/redis-lock.error.js';
import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import { EXCLUSIVE, hasRoom, READERS } from '../../../../lib/locks/engine/store/permits.js';
import type { SimulatedTransaction } from '../callers/simulated-transaction.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import type { Log } from '../trace.js';
import type { BaseWatcher } from './base-watcher.js';
import type { NestedCall } from './nested-call.js';
import { SnapshotWatch } from './snapshot-watch.js';
import type { Waiting } from './watched.js';

/** The errors of a call that has to ask Redis. */
const FROM_STORE = new Set(['LOCK_NOT_ACQUIRED', 'LOCK_BACKEND', 'LOCK_QUEUE_FULL', 'LOCK_CLOSED']);

/** The call on whose behalf the engine is running. */
const currentCall = new AsyncLocalStorage<NestedCall>();

/** Checks inner calls, second spellings and transactions: everything that a `NestingCaller` does. */
export class NestingWatch {
  /** The calls that are still in use. */
  readonly #calls = new Set<NestedCall>();
  /** The exclusive calls that have run a query in a transaction that is still open. */
  readonly #kept = new Set<NestedCall>();
  /** The calls that have sent a command in this step. */
  readonly #senders = new Set<NestedCall>();
  /** The calls that were refused their turn in this step, and their rivals. */
  readonly #refused = new Map<NestedCall, readonly NestedCall[]>();
  /** By canonical key, the greatest fencing token of any call, and of an exclusive one. */
  readonly #tokens = new Map<string, { readonly any: number; readonly exclusive: number }>();
  readonly #snapshots: SnapshotWatch;
  #count = 0;

  constructor(
    private readonly watcher: BaseWatcher,
    private readonly server: SimulatedRedis,
    private readonly log: Log | undefined,
  ) {
    this.#snapshots = new SnapshotWatch(watcher);
  }

  async acquire(call: NestedCall, acquire: () => Promise<LockHandle>): Promise<LockHandle> {
    const { process, parent, spellings, terms } = call;
    call.id = `${parent === undefined ? '' : `${parent.id}.`}${(this.#count += 1)}`;
    this.#trace(call, `waits ${terms.wait}, ttl ${terms.ttl}${terms.ticket === undefined ? '' : ', with a ticket'}`);
    // The last attempt in Redis may begin as the wait ends. It takes up to two commands for each key.
    const limit = terms.wait + 2 * spellings.length * COMMAND_TIMEOUT_MS;
    const waiting = this.watcher.startWait({ process, what: `call ${call.id}`, key: spellings[0], limit });
    const firstRivals = this.#rivalsOf(call);
    this.#calls.add(call);

    try {
      const lock = await currentCall.run(call, acquire);
      this.#onGranted(call, lock);
      return lock;
    } catch (error) {
      call.state = 'rejected';
      this.#trace(call, `is rejected: ${String(error)}`);
      if (error !== terms.signal?.reason) this.#checkRejection(call, error, waiting, firstRivals);
      throw error;
    } finally {
      if (call.isSharing) waiting.limit = Math.min(terms.wait, call.abortedAt - waiting.since);
      this.watcher.endWait(waiting);
    }
  }

  async release(call: NestedCall, release: () => Promise<void>): Promise<void> {
    this.#trace(call, 'ends');
    call.state = 'ended';
    // A call in a transaction may be the last user of what that transaction has kept, and then has to release it.
    await (call.transaction === undefined ? currentCall.run(call, release) : release());
  }

  /** @param call - the innermost call around the query. It may have opened the transaction, and then is not in it. */
  query(transaction: SimulatedTransaction, call: NestedCall | undefined): void {
    const isAdmitted = this.#snapshots.tryQuery(transaction, call);
    const outcome = isAdmitted ? 'runs a query' : 'is refused a query';
    this.log?.('nested', `${call ?? 'code without a lock'} ${outcome} in ${transaction.name}`);

    const isWrite = isAdmitted && call?.transaction === transaction && call.terms.permits === EXCLUSIVE;
    if (isWrite) this.#kept.add(call);
  }

  /** Called for each command that a process sends. */
  onCommand(): void {
    const call = currentCall.getStore();
    if (call !== undefined) this.#senders.add(call);
  }

  judge(): void {
    for (const call of this.#senders) {
      // A call that combines the locks of two outer calls needs a command, to raise the smaller fencing token.
      if (call.isSharing && call.soleLender?.state === 'running')
        this.watcher.report('no command', `${call} shares a held lock, and sends a command`);
    }
    this.#senders.clear();
    for (const [call, rivals] of this.#refused) this.#checkRefusal(call, rivals);
    this.#refused.clear();
    for (const call of this.#calls) if (call.process.isDead || !call.isInUse) this.#calls.delete(call);
    for (const call of this.#kept) if (call.transaction?.isOpen !== true) this.#kept.delete(call);

    const running = [...this.#calls].filter(({ state, process }) => state === 'running' && process.isCaughtUp);
    for (const key of new Set(running.flatMap(({ spellings }) => spellings))) this.#checkRunning(key, running);
    for (const call of this.#kept) if (call.process.isCaughtUp && !call.isLost) this.#checkKept(call, running);
  }

  #onGranted(call: NestedCall, lock: LockHandle): void {
    Object.assign(call, { state: 'running', lock });
    this.#trace(call, `begins with token ${lock.fencingToken}${lock.isContinued ? ', continued' : ''}`);
    this.watcher.granted += 1;
    this.#snapshots.onGranted(call, lock);
    lock.signal.addEventListener('abort', () => (call.isNotified ||= call.state === 'running'));
    // A part of the lock may be interrupted: a borrowed key, or a spelling that was held first. The signal must show that.
    const hasOlderPart = call.outers.length > 0 || call.transaction !== undefined || lock.claims.length > 1;
    const joinsInterrupted = hasOlderPart && call.isInterrupted && lock.signal.aborted;
    if (joinsInterrupted) call.isNotified = true;

    const holders = call.outers.filter(({ canonical }) => call.canonical.some((key) => canonical.includes(key)));
    const sharesLost =
      holders.every(({ hasLostKeys }) => hasLostKeys) && holders[0]?.lock?.fencingToken === lock.fencingToken;
    const hasKeys = lock.isHeld || joinsInterrupted;
    if (!hasKeys || sharesLost) return this.watcher.report('notified in time', `${call} begins under a lost lock`);

    if (!call.spellings.some((key) => this.#mayBeTakenAway(call, key)))
      for (const key of call.canonical) this.#checkToken(call, key, lock.fencingToken);
  }

  /** An inner call is not a new holder, so it may repeat a token. But the next holder has to exceed its token too. */
  #checkToken(call: NestedCall, key: string, token: number): void {
    const { any, exclusive } = this.#tokens.get(key) ?? { any: 0, exclusive: 0 };
    const isExclusive = call.terms.permits === EXCLUSIVE;
    const { lineage, transaction } = call;
    const isInner = lineage.some(({ canonical, hasLostKeys }) => canonical.includes(key) && !hasLostKeys);
    const last = isExclusive ? any : exclusive;
    // A lock that a transaction keeps may have more keys than the outer call asked for. An inner call shares those too.
    const mayRepeat = lineage.some((outer) => (transaction ?? outer.transaction) !== undefined);
    if (!isInner && token < (mayRepeat ? last : last + 1))
      this.watcher.report('fencing', `${call} gets the token ${token} after ${last}`);
    this.#tokens.set(key, { any: Math.max(any, token), exclusive: Math.max(exclusive, isExclusive ? token : 0) });
  }

  #checkRunning(key: string, running: readonly NestedCall[]): void {
    const calls = running.filter(({ spellings }) => spellings.includes(key));
    const believers = calls.filter((call) => !call.isNotified && !this.#mayBeTakenAway(call, key));
    this.#checkRoom(key, believers);
    // Calls under the same lock take turns even if that lock is lost.
    for (const signal of new Set(calls.map(({ lock }) => lock?.signal))) {
      this.#checkRoom(
        key,
        calls.filter(({ lock }) => lock?.signal === signal),
      );
    }
    for (const call of believers)
      if (!this.#isStored(call, key)) this.watcher.report('notified in time', `${call} runs without ${key}`);
  }

  /** Each call has to admit all calls beside it. An outer call and its inner call count as one. */
  #checkRoom(key: string, calls: readonly NestedCall[]): void {
    for (const call of calls) {
      const beside = calls.filter((other) => !areRelated(call, other));
      if (!hasRoom(permitsOfInnermost(beside), call.terms.permits))
        this.watcher.report('exclusion', `${call} runs on ${key} beside ${beside.join(' and ')}`);
    }
  }

  #checkKept(call: NestedCall, running: readonly NestedCall[]): void {
    for (const key of call.canonical.filter((each) => !this.#mayBeTakenAway(call, each))) {
      const isOutside = (other: NestedCall): boolean =>
        other.transaction !== call.transaction && !areRelated(call, other) && other.canonical.includes(key);
      const intruder = running.find((each) => isOutside(each) && !each.isNotified && !this.#mayBeTakenAway(each, key));
      if (intruder !== undefined) this.watcher.report('kept', `${intruder} runs before the commit of ${call}`);
      if (!this.#isStored(call, key)) this.watcher.report('kept', `${key} is released before the commit of ${call}`);
    }
  }

  /** @param firstRivals - the call's rivals when it was made. */
  #checkRejection(call: NestedCall, error: unknown, { since }: Waiting, firstRivals: readonly NestedCall[]): void {
    const code = error instanceof RedisLockError ? error.code : '';
    if (code === 'LOCK_REENTRY' && isSharedInPart(call)) return;
    if (call.isSharing ? code !== 'LOCK_NOT_ACQUIRED' : !FROM_STORE.has(code))
      return this.watcher.report('no crash', `${call} rejects with ${String(error)}`);
    if (code !== 'LOCK_NOT_ACQUIRED' || !(call.isSharing || this.#isKeptFor(call))) return;

    const waited = call.process.clock.now() - since;
    if (waited < call.terms.wait - 1)
      this.watcher.report('no false refusal', `${call} is refused after ${waited} ms, not ${call.terms.wait}`);
    this.#refused.set(call, [...new Set([...(waited === 0 ? firstRivals : []), ...this.#rivalsOf(call)])]);
  }

  /** Whether the call's own transaction keeps all its keys, so that it has no reason to ask Redis. */
  #isKeptFor({ transaction, keys, canonical }: NestedCall): boolean {
    const keepers = [...this.#kept].filter((call) => call.transaction === transaction && !call.isLost);
    const isKept = (key: string): boolean => keepers.some((keeper) => keeper.canonical.includes(key));
    return transaction?.isOpen === true && keys.every((key) => canonical.includes(key) && isKept(key));
  }

  /** The other calls of the process that may have a turn at one of this call's keys. */
  #rivalsOf(call: NestedCall): NestedCall[] {
    const { process, canonical, transaction, lineage } = call;
    return [...this.#calls].filter((other) => {
      const isNear = other.process === process && other.canonical.some((key) => canonical.includes(key));
      // What the call's own transaction keeps must not block it.
      const isOnlyKept = transaction !== undefined && other.transaction === transaction && !other.isBusy;
      return isNear && other !== call && !lineage.includes(other) && other.isInUse && !isOnlyKept;
    });
  }

  /** Runs after the step, because a rival that got its turn during the step has only begun by then. */
  #checkRefusal(call: NestedCall, rivals: readonly NestedCall[]): void {
    const permits = rivals.filter((rival) => !isOnlyWaiting(rival)).map(({ terms }) => terms.permits);
    // One permit of a semaphore is for one inner call at a time.
    const hasOnePermit = call.outers.some(({ terms }) => terms.permits !== EXCLUSIVE && terms.permits !== READERS);
    if (hasRoom(permits, hasOnePermit ? EXCLUSIVE : call.terms.permits))
      this.watcher.report('no false refusal', `${call} is refused, although no other call has the turn`);
  }

  #isStored({ process }: NestedCall, key: string): boolean {
    return this.server.holders(key).some((value) => process.made(value));
  }

  /** Whether the key was taken from the process by force, which its calls may not know yet. */
  #mayBeTakenAway({ process }: NestedCall, key: string): boolean {
    return this.server.ledger.isUnawareOfLoss(key, process, process.time.now());
  }

  #trace(call: NestedCall, what: string): void {
    this.log?.('nested', `${call} ${what}`);
  }
}

function areRelated(one: NestedCall, other: NestedCall): boolean {
  return one === other || one.ancestors.includes(other) || other.ancestors.includes(one);
}

/** Whether the call waits, and has no turn yet. If its keys come from several places, it may have some of its turns. */
function isOnlyWaiting({ state, isSharing, soleLender, transaction, canonical }: NestedCall): boolean {
  if (state !== 'waiting' || !isSharing || soleLender === undefined || transaction !== undefined) return false;
  return canonical.length === 1 || (soleLender.parent === undefined && soleLender.transaction === undefined);
}

function permitsOfInnermost(calls: readonly NestedCall[]): number[] {
  const innermost = calls.filter((call) => !calls.some(({ ancestors }) => ancestors.includes(call)));
  return innermost.map(({ terms }) => terms.permits);
}

/** Whether the call has some keys in common with an outer call, and also wants one that this outer call lacks. */
function isSharedInPart({ keys, lineage }: NestedCall): boolean {
  const overlapping = lineage.filter((outer) => keys.some((key) => outer.keys.includes(key)));
  return overlapping.some((outer) => !keys.every((key) => outer.spellings.includes(key)));
}
