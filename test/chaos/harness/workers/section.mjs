import { setTimeout as sleep } from 'node:timers/promises';
import { deadlineOf, now } from '../clock.mjs';
import { report, write } from './link.mjs';

/**
 * One critical section. It writes its fencing token to the register at its begin and at its end, also if the lock is lost
 * meanwhile. It reports until when its holder believed in the lock. A quick section writes only once, and does not wait for
 * the register.
 */
export class Section {
  #id;
  #lock;
  #plan;
  #pulse;
  #heldUntil = 0;
  /** When its lease ends, as known when it was last held. 0: it never was. */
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
    const { way, options, extendTo = 0, work, handOffFor = 0, isQuick = false } = this.#plan;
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
    this.#look();
    // A leader stops when it is asked to. All other holders go on, so some of them write too late.
    await sleep(work, undefined, way === 'lead' ? { signal: this.#lock.signal } : {}).catch(() => undefined);
    if (!isQuick) await this.#write('end');
    if (handOffFor > 0) await this.#changeTtl(handOffFor, (ttl) => this.#handOff(ttl));
    this.#close();
  }

  /** The lock was released. `outcome`: of the release, if it is known. */
  reportEnd(outcome) {
    // `maxHold` can end between the last look and the release. A failed release then returns 'expired' without a reply.
    const isHeldAtEnd = this.#end?.isHeldAtEnd && this.#lost?.reason !== 'maxHold';
    report({ type: 'over', section: this.#id, ...this.#end, isHeldAtEnd, outcome, settledAt: now() });
  }

  async #write(phase, about) {
    const held = this.#look();
    const isAccepted = await write({ section: this.#id, phase, ...held, ...about });
    // The lock was held from before the write was sent until after it was refused.
    if (this.#look().held && !isAccepted) report({ type: 'refusedWhileHeld', section: this.#id, phase });
  }

  /** Reads the time first: a lock that is held afterwards was also held at that time. */
  #look() {
    const at = now();
    const held = this.#lock.isHeld;
    if (held) {
      this.#heldUntil = at;
      // Both times of day are whole milliseconds.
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
    // The lease may be that short from now on, whether or not Redis answers in time.
    this.#validUntil = Math.min(this.#validUntil, deadlineOf(now(), ttl));
    await change(ttl).catch((error) => {
      if (error.code !== 'LOCK_LOST' && error.code !== 'LOCK_BACKEND') throw error;
    });
  }

  #close() {
    this.#pulse.unwatch(this.#id);
    const lastUntil = now() + (this.#lock.expiresAt - Date.now());
    const { held } = this.#look();
    // If the lock was lost while the event loop was blocked, the holder believed in it until the deadline.
    const believedUntil = this.#lost === undefined ? 0 : Math.min(this.#lost.at, lastUntil);
    this.#end = {
      heldUntil: Math.max(this.#heldUntil, believedUntil),
      isHeldAtEnd: held,
      lost: this.#lost,
      validUntil: this.#validUntil,
    };
  }
}
