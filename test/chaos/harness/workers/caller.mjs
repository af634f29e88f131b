import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { now } from '../clock.mjs';
import { report, reportWant } from './link.mjs';
import { Section } from './section.mjs';

const EXPECTED = ['LOCK_NOT_ACQUIRED', 'LOCK_BACKEND', 'LOCK_CLOSED', 'LOCK_LOST'];
const ABORTED = new Error('the caller has given up');

/** The ways to acquire and release a lock. Each returns the outcome of the release, if the package reports it. */
const WAYS = {
  async acquire(locks, { keys, options }, enter) {
    const lock = await locks.acquire(keys, options);
    await enter(lock);
    return lock.release();
  },
  async tryAcquire(locks, { keys, options }, enter) {
    const lock = await locks.tryAcquire(keys, options);
    if (lock === null) return undefined;
    await enter(lock);
    return lock.release();
  },
  async withLock(locks, { keys, options }, enter) {
    await locks.withLock(keys, options, enter);
  },
  async using(locks, { keys, options }, enter) {
    const lock = await locks.acquire(keys, options);
    await enter(lock);
    await lock[Symbol.asyncDispose]();
  },
  /** Releases only after the lock was lost, like a process that stalls between its work and the release. */
  async releaseAfterLoss(locks, { keys, options }, enter) {
    const lock = await locks.acquire(keys, options);
    await enter(lock);
    if (!lock.signal.aborted) await once(lock.signal, 'abort');
    return lock.release();
  },
};

let sections = 0;

/** Takes locks, one after the other, until the service is closed. */
export class Caller {
  /** `makePlan()` returns the next call. */
  constructor({ locks, makePlan, pulse, worker }) {
    Object.assign(this, { locks, makePlan, pulse, worker });
    this.isClosed = false;
  }

  async run() {
    while (!this.isClosed) {
      const plan = this.makePlan();
      await this.once(plan);
      await sleep(plan.pause);
    }
  }

  async once(plan) {
    const { way, options, abortAfter = Infinity, finish } = plan;
    const controller = new AbortController();
    const giveUp = () => controller.abort(ABORTED);
    const timer = abortAfter === Infinity ? undefined : setTimeout(giveUp, abortAfter);
    finish?.addEventListener('abort', giveUp);
    const maxWaitMs = Math.min(options.wait, abortAfter);
    const calledAt = now();
    const reportWaitEnd = reportWant(this.worker, { ...plan, maxWaitMs, at: calledAt });
    let section;
    const settled = () => {
      clearTimeout(timer);
      finish?.removeEventListener('abort', giveUp);
      reportWaitEnd();
    };
    const enter = (lock) => {
      settled();
      sections += 1;
      section = new Section(`${this.worker}/${sections}`, lock, plan, this.pulse);
      return section.run(calledAt);
    };
    try {
      const outcome = await WAYS[way](
        this.locks,
        { ...plan, options: { ...options, signal: controller.signal } },
        enter,
      );
      if (section === undefined) settled();
      section?.reportEnd(outcome);
      this.pulse.count(section === undefined ? 'busy' : (outcome ?? 'released'));
    } catch (error) {
      if (section === undefined) settled();
      section?.reportEnd(undefined);
      this.#recordError(error);
    }
  }

  #recordError(error) {
    if (error === ABORTED) return this.pulse.count('aborted');
    this.pulse.count(error?.code ?? 'unexpected');
    if (error?.code === 'LOCK_CLOSED') this.isClosed = true;
    if (!EXPECTED.includes(error?.code))
      report({ type: 'trouble', text: `unexpected error: ${error?.stack ?? error}` });
  }
}
