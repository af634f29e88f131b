import { setTimeout as sleep } from 'node:timers/promises';
import { deadlineOf, now } from '../clock.mjs';
import { report, write } from './link.mjs';

/**
 * One critical section. It writes its fencing token to the register at its start and at its end, even if the lock is
 * lost meanwhile. It reports until when `isHeld` was true. With `isQuick`, it only writes at its start, and does not
 * wait for the register's reply. The plan's `finish` signal ends the work early.
 */
export class Section {
  #id;
  #lock;
  #plan;
  #pulse;
  #heldUntil = 0;
  /** The lease's deadline, as of the last check that found the lock held. 0 if no check did. */
  #validUntil = 0;
  #lost;
  #end;

  constructor(id, lock, plan, pulse) {
    this.#id = id;
    this.#lock = lock;
    this.#plan = plan;
    this.#pulse = pulse;
    pulse.watch(id, lock);
  }

  async run(calledAt) {
    const { keys, fencingToken: token, isContinued } = this.#lock;
    const { way, options, extendTo = 0, work, handOffFor = 0, isQuick = false, finish } = this.#plan;
    const plan = { way, ...options, extendTo, work };
    const written = this.#write('begin', {
      keys,
      plan,
      token,
      isContinued,
      ttl: Math.max(options.ttl, extendTo, handOffFor),
      renew: options.renew,
      calledAt,
    });
    this.#listen();
    if (!isQuick) await written;
    if (extendTo > 0) await this.#changeTtl(extendTo, (ttl) => this.#lock.extend(ttl));
    this.#checkHeld();
    // A leader stops working when its signal aborts. Other holders ignore it, so some write after losing their lock.
    await sleep(work, undefined, { signal: way === 'lead' ? this.#lock.signal : finish }).catch(() => undefined);
    if (!isQuick) await this.#write('end');
    if (handOffFor > 0) await this.#changeTtl(handOffFor, (ttl) => this.#handOff(ttl));
    this.#close();
  }

  /** Reports the section's end after the release. `outcome` is the result of the release, if it is known. */
  reportEnd(outcome) {
    // If `maxHold` ends after the last check, an unanswered release also returns 'expired'. That is not an early loss.
    const isHeldAtEnd = this.#end?.isHeldAtEnd && this.#lost?.reason !== 'maxHold';
    report({ type: 'over', section: this.#id, ...this.#end, isHeldAtEnd, outcome, settledAt: now() });
  }

  async #write(phase, about) {
    const held = this.#checkHeld();
    const isAccepted = await write({ section: this.#id, phase, ...held, ...about });
    // Reports a refused write if the lock was held the whole time, from before the write until after the refusal.
    if (this.#checkHeld().held && !isAccepted) report({ type: 'refusedWhileHeld', section: this.#id, phase });
  }

  /** Reads the time first: a lock that is held afterwards was also held at that time. */
  #checkHeld() {
    const at = now();
    const held = this.#lock.isHeld;
    if (held) {
      this.#heldUntil = at;
      // `expiresAt` and `Date.now()` are whole milliseconds, so 1 ms is subtracted for their rounding.
      this.#validUntil = now() + (this.#lock.expiresAt - Date.now()) - 1;
    }
    return { at, held };
  }

  #listen() {
    const { signal } = this.#lock;
    const note = () => (this.#lost ??= { at: now(), reason: signal.reason.reason });
    if (signal.aborted) note();
    else signal.addEventListener('abort', note, { once: true });
  }

  async #handOff(ttl) {
    const ticket = await this.#lock.handOff(ttl);
    report({ type: 'handedOff', section: this.#id, key: this.#lock.key, ticket, until: now() + ttl });
  }

  async #changeTtl(ttl, change) {
    // Redis may apply the new `ttl` even if its reply is lost, so the deadline is shortened first.
    this.#validUntil = Math.min(this.#validUntil, deadlineOf(now(), ttl));
    await change(ttl).catch((error) => {
      if (error.code !== 'LOCK_LOST' && error.code !== 'LOCK_BACKEND') throw error;
    });
  }

  #close() {
    this.#pulse.unwatch(this.#id);
    const lastUntil = now() + (this.#lock.expiresAt - Date.now());
    const { held } = this.#checkHeld();
    // A lost lock counts as held until its signal aborted, or until its deadline if a blocked event loop delayed that.
    const believedUntil = this.#lost === undefined ? 0 : Math.min(this.#lost.at, lastUntil);
    this.#end = {
      heldUntil: Math.max(this.#heldUntil, believedUntil),
      isHeldAtEnd: held,
      lost: this.#lost,
      validUntil: this.#validUntil,
    };
  }
}
