import { GRACE_MS } from '../../harness/checker/grace.js';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import {
  checkFree,
  checkHold,
  watchHold,
  watchCall,
  isOurs,
  untilSettled,
  type Call,
  type Hold,
  type Scene,
} from './scene.js';
import { COMMAND_TIMEOUT, LEAVE_GRACE } from './world.js';
import type { Lock } from 'nestjs-redis-lock';

/** What an app does before, during and after a fault. */
export interface Steps {
  /** Runs in the same turn of the event loop in which the fault begins. */
  strike?(): void;
  /** Runs once the fault has begun. Time limits for calls start here, because a failover can take arbitrarily long. */
  during?(): void;
  /** After a failover, the test waits for this step before it brings the old master back. */
  beforeReturn?(): Promise<unknown>;
  /** Runs when the fault is over. */
  check(): Promise<void>;
}

export type Stage = (scene: Scene) => Promise<Steps>;

/** How long a lock may stay free while a caller waits for it. */
const FREE_MS = 2_000;
/** Long enough that a key which was left behind is still there when the test looks for it. */
const LONG_TTL = 30_000;
/** Short enough that the lease is renewed during the fault. */
const SHORT_TTL = 1_000;
/** A `wait` that ends before a long fault does. */
const WAIT = 400;
/** How long clients may need to connect again. */
const RECOVERY = 6_000;
/** The `ttl` in an app that shuts down: longer than the grace period, but short enough that a leftover key expires. */
const LEAVING_TTL = 2_000;

/** How much later a call that wants a lock may settle, because a new server begins with a grace period. */
const graceOf = ({ fault }: Scene): number => (fault.serverChanges ?? 0) * GRACE_MS;

/**
 * An idle app has to get a lock once a server is available. After a failover: within 2 s of the grace period, and from
 * the new master.
 */
const idle: Stage = async (scene) => {
  const { world, app, fault, key, report } = scene;
  const { lasts, worksAfter = lasts + RECOVERY } = fault;
  const limit = fault.isTakenOver === true ? FREE_MS : worksAfter;
  const work = (): Promise<boolean> =>
    app.locks.withLock(key, { wait: limit, backendWait: limit }, async (lock) => {
      await lock.extend();
      return fault.isTakenOver !== true || isOurs(world, app, key);
    });
  let call: Call<boolean> | undefined;
  return {
    during: () => void (call = watchCall(key, eventually(work, limit + RECOVERY))),
    check: async () => {
      const { code } = await untilSettled(scene, call as Call<boolean>, limit + graceOf(scene));
      if (code !== undefined) report(`${key}: does not work again: ${code}`);
    },
  };
};

const acquiring: Stage = async (scene) => {
  const { app, fault, key, report } = scene;
  const calls: [string, Call<Lock>][] = [];
  const holds = new Map<string, Hold>();
  const acquire = (name: string): void => {
    // Watched from the first moment, because the lock may be lost before the fault ends.
    const acquired = app.locks.acquire(name, { ttl: LONG_TTL, wait: WAIT }).then((lock) => {
      holds.set(name, watchHold(name, lock));
      return lock;
    });
    calls.push([name, watchCall(name, acquired)]);
  };
  return {
    strike: () => acquire(`${key} before`),
    during: () => acquire(`${key} during`),
    check: async () => {
      for (const [name, pending] of calls) {
        const { value, code } = await untilSettled(scene, pending, WAIT + graceOf(scene));
        const hold = holds.get(name);
        if (value !== undefined && hold !== undefined) {
          if (fault.refuses === 'all' && name.endsWith('during')) report(`${name}: a lock that cannot be kept`);
          await noticeLoss(scene, value);
          await checkHold(scene, hold);
          continue;
        }
        // No other caller wants this key, so only a Redis failure can explain a rejection.
        if (code !== 'LOCK_BACKEND') report(`${name}: ${code}`);
        else if (fault.isHarmless === true) report(`${name}: ${code}`);
        await checkFree(scene, name);
      }
    },
  };
};

/** Extends a long lease so that its holder notices a loss now. Its next renewal would come too late for the test. */
async function noticeLoss({ fault }: Scene, lock: Lock): Promise<void> {
  if (fault.losesData !== undefined || fault.serverChanges !== undefined) await lock.extend().catch(() => undefined);
}

/**
 * Returns a function that records a new holder of the scene's key, and reports a violation if an earlier holder still
 * has its lock. It checks at once, so the result does not depend on how the rest of the stage goes.
 */
function watchHolders({ fault, key, report }: Scene, first: Lock): (lock: Lock) => Lock {
  const holders = [first];
  return (lock) => {
    const hasRival = holders.some(({ isHeld }) => isHeld);
    if (hasRival && lock.isHeld && fault.losesData === undefined) report(`${key}: two holders`);
    holders.push(lock);
    return lock;
  };
}

/** Whether the fault makes Redis refuse locks, which rejects even a caller with `backendWait: Infinity`. */
function isRefusedByRedis({ fault }: Scene, code: string | undefined): boolean {
  return fault.refuses !== undefined && code === 'LOCK_BACKEND';
}

const waiting: Stage = async (scene) => {
  const { app, fault, key, report } = scene;
  const holder = await app.outside.acquire(key, { ttl: 1_500 });
  const addHolder = watchHolders(scene, holder);
  const acquired = app.locks
    .acquire(key, { ttl: LONG_TTL, wait: 15_000, backendWait: Infinity })
    .then((lock) => watchHold(key, addHolder(lock), fault.isSilent === true && holder.isHeld));
  // Avoids an unhandled rejection if this call is refused before `during()` watches it.
  acquired.catch(() => undefined);
  let patient: Call<Hold>;
  let impatient: Call<Lock> | undefined;
  // The fault must only begin when the caller has joined the queue in Redis.
  await eventually(async () => (await app.outside.inspect(key))?.waitingProcesses === 1);
  return {
    during: () => {
      patient = watchCall(key, acquired);
      impatient = watchCall(`${key}, impatient`, app.locks.acquire(key, { ttl: LONG_TTL, wait: WAIT }).then(addHolder));
    },
    check: async () => {
      await holder.release().catch(() => undefined);
      const warnings = holder.signal.aborted ? 1 : 0;
      const { value: hold, code } = await untilSettled(scene, patient, fault.lasts + RECOVERY);
      if (hold === undefined && !isRefusedByRedis(scene, code)) report(`${key}: ${code}`);

      const refused = impatient === undefined ? undefined : await untilSettled(scene, impatient, WAIT + graceOf(scene));
      if (refused?.value !== undefined) await refused.value.release().catch(() => undefined);
      else if (refused?.code !== 'LOCK_NOT_ACQUIRED' && refused?.code !== 'LOCK_BACKEND')
        report(`${key}, impatient: ${refused?.code}`);

      if (hold === undefined) {
        await checkFree(scene, key);
        return;
      }
      await noticeLoss(scene, hold.lock);
      await checkHold(scene, hold, warnings);
    },
  };
};

/** Holds a lock with a long lease. It has to outlast a restart or a failover, even if the new server lacks it. */
const holding: Stage = async (scene) => {
  const { app, fault, key, report } = scene;
  const hold = watchHold(key, await app.locks.acquire(key, { ttl: LONG_TTL }));
  return {
    check: async () => {
      await noticeLoss(scene, hold.lock);
      if (hold.loss !== undefined && (fault.losesData === undefined || fault.isTakenOver === true))
        report(`${key}: lost, and its lease was not over`);
      await checkHold(scene, hold);
    },
  };
};

const renewing: Stage = async (scene) => {
  const hold = watchHold(scene.key, await scene.app.locks.acquire(scene.key, { ttl: SHORT_TTL }));
  return { check: () => checkHold(scene, hold) };
};

const releasing: Stage = async (scene) => {
  const { world, app, fault, key, report } = scene;
  const names = [`${key} before`, `${key} during`];
  const [first, second] = (await Promise.all(names.map((name) => app.locks.acquire(name, { ttl: LONG_TTL })))) as [
    Lock,
    Lock,
  ];
  const calls: Call<string>[] = [];
  const release = (lock: Lock): void => void calls.push(watchCall(lock.key, lock.release()));
  return {
    strike: () => release(first),
    during: () => release(second),
    check: async () => {
      for (const pending of calls) {
        const { what, value, code } = await untilSettled(scene, pending, COMMAND_TIMEOUT);
        const isUsual =
          value === 'released' || code === 'LOCK_BACKEND' || (value === 'expired' && fault.losesData !== undefined);
        if (!isUsual) report(`${what}: ${value ?? code}`);
        if (code === 'LOCK_BACKEND' && fault.isHarmless === true) report(`${what}: ${code}`);
        const warnings = world.loggedLosses(what);
        if (warnings !== (value === 'expired' ? 1 : 0)) report(`${what}: ${value ?? code}, but ${warnings} warnings`);
        await checkFree(scene, what);
      }
    },
  };
};

/** Works in `withLock()` during the whole fault. */
const working: Stage = async (scene) => {
  const { app, fault, key, report } = scene;
  const go = deferred();
  const result = {};
  const finished = app.locks.withLock(key, { ttl: SHORT_TTL }, async () => {
    await go.promise;
    return result;
  });
  finished.catch(() => undefined);
  let work: Call<object>;
  return {
    during: () => {
      work = watchCall(key, finished);
      go.resolve();
    },
    check: async () => {
      const { value, code } = await untilSettled(scene, work, fault.lasts + COMMAND_TIMEOUT);
      if (value !== result) report(`${key}: ${code ?? 'another result'}`);
      await checkFree(scene, key);
    },
  };
};

const shuttingDown: Stage = async (scene) => {
  const { app, fault, key, report } = scene;
  const { app: leaving, locks } = app.leaving;
  const lock = await locks.acquire(key, { ttl: LEAVING_TTL });
  const { signal } = lock;
  const addHolder = watchHolders(scene, lock);
  let closing: Call<void> | undefined;
  /**
   * Whether the waiter may legitimately get the lock: true if the fault can delete the holder's key, or if the holder
   * lost its lock before the shutdown began or through a stall. A shutdown gives queued callers their turn.
   */
  let isSuccessor = false;
  const acquired = locks.acquire(key, { wait: Infinity, backendWait: Infinity }).then((next) => {
    const mayHaveExpired = closing === undefined || fault.blocksProcess === true;
    isSuccessor = fault.losesData !== undefined || (mayHaveExpired && !lock.isHeld);
    return addHolder(next);
  });
  // Avoids an unhandled rejection if this call is refused before `during()` watches it.
  acquired.catch(() => undefined);
  let waiter: Call<Lock> | undefined;
  const untilClosed = () => eventually(() => closing?.took !== undefined).catch(() => report(`${key}, close hangs`));
  return {
    during: () => {
      closing = watchCall(`${key}, close`, leaving.close());
      // The waiter's time limit only starts here, because setting up the other stages may have taken a long time.
      waiter = watchCall(`${key}, waiter`, acquired);
    },
    beforeReturn: untilClosed,
    check: async () => {
      if (closing === undefined || waiter === undefined) return report(`${key}: was not closed`);
      await untilClosed();
      const { value: next, code } = await untilSettled(scene, waiter, LEAVE_GRACE);
      if (code !== 'LOCK_CLOSED' && !isSuccessor && !isRefusedByRedis(scene, code))
        report(`${key}: the waiter gets ${code ?? 'the lock'}`);
      if (next?.isHeld === true) report(`${key}: the waiter holds it after the shutdown`);
      if (lock.isHeld || !['shutdown', 'unreachable', 'expired'].includes(signal.reason?.reason))
        report(`${key}: the holder gets the reason ${signal.reason?.reason}`);
      await checkFree(scene, key);
    },
  };
};

export const STAGES: Readonly<Record<string, Stage>> = {
  idle,
  acquiring,
  waiting,
  holding,
  renewing,
  releasing,
  working,
  'shutting down': shuttingDown,
};
