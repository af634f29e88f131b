import type { LockLostError } from '../../../../lib/errors/lock-lost.error.js';
import { GRANT_MS } from '../../../../lib/redis-lock.constants.js';
import { EXCESS_MS } from '../../../../lib/stores/scripts/lock-format.js';
import { TOLERANCE_MS, type Holding, type WatchInit } from './watched.js';
import { isLinkReliable, longestWay } from '../world/weather.js';
import { name } from './base-watcher.js';

/** A lease is renewed at each third of its `ttl`. The rest is for fast clocks and late timers. */
const RENEWS_WITHIN = 0.35;
/** The part of a lease on which a process with a fast clock can rely. */
const KEPT = 0.9;
/** A renewal may come too late if the lease is shorter than this many round trips. */
const ROUND_TRIPS = 5;

/**
 * Checks that a lock is lost only if it could not be renewed in time, was deleted, or was taken by force. Also checks that
 * the next renewals shorten a lease that lasts much longer than its holder wants.
 */
export class LossWatch {
  /** Since when a lease has lasted longer than its holder wants. */
  readonly #tooLong = new WeakMap<Holding, { readonly ttl: number; readonly since: number }>();

  constructor(private readonly init: WatchInit) {}

  judge(): void {
    for (const holding of this.init.holdings) {
      const { terms, isNotified, lock } = holding;
      if (isNotified || lock.isReleased) continue;
      // Readers of one process share a lease. It has the longest `ttl` that one of them wants.
      if (terms.renew && terms.permits !== Infinity) this.#checkLength(holding);
      this.#checkForced(holding);
    }
  }

  /** A caller begins with its whole `ttl`, or with half of it after a hand-over inside its process. */
  onGranted(holding: Holding): void {
    const { weather, report } = this.init;
    const { lock, terms, process, grantedAt } = holding;
    // The lease counts from the sending of the command. The first of several keys is taken long before the last one.
    const mayBeOld = !isLinkReliable(weather) || process.lastPauseAt >= grantedAt - terms.ttl || lock.keys.length > 1;
    if (mayBeOld) return;

    const mayBeHandedOver = terms.renew && terms.metadata === undefined && !lock.isContinued;
    const least = (mayBeHandedOver ? terms.ttl / 2 : terms.ttl) * KEPT - ROUND_TRIPS * 2 * longestWay(weather);
    const left = lock.expiresAt - process.clock.epoch();
    if (left < least - TOLERANCE_MS)
      report('no false loss', `${name(holding)} begins with ${left.toFixed(0)} ms of its ttl of ${terms.ttl} ms`);
  }

  /** The holder is notified that it has lost the lock, perhaps by the reply to its release. */
  onLost(holding: Holding, { reason, message }: LockLostError): void {
    const { now, report } = this.init;
    const { terms, grantedAt } = holding;
    if (reason === 'maxHold' || reason === 'shutdown') return;
    const { least, since, endsAt, disturbedAt } = this.#leasesOf(holding);
    const { weather } = this.init;
    const roundTrip = 2 * longestWay(weather);
    // The server had granted the lock before the caller knew.
    if (disturbedAt >= Math.min(since, grantedAt - roundTrip)) return;
    if (holding.lock.isReleased) {
      if (now() < endsAt) report('no false loss', `${name(holding)} was released in time, and "${message}"`);
      return;
    }
    if (!terms.renew) {
      // The first of several keys is taken long before the last one. A lease that was shortened may end before it can be
      // extended.
      if (holding.lock.keys.length > 1 || holding.ttl !== terms.ttl || !isLinkReliable(weather)) return;
      // The lease counts from the sending of the command, which may have been long before.
      const wasBusy = holding.process.lastPauseAt >= grantedAt - least;
      const missing = grantedAt + least * KEPT - roundTrip - TOLERANCE_MS - now();
      if (missing > 0 && !wasBusy)
        report(
          'no false loss',
          `${name(holding)} has a lease of ${least} ms, which ends ${missing.toFixed(0)} ms early`,
        );
      return;
    }
    const couldRenew = this.#workingSince(holding) + least * RENEWS_WITHIN + 2 * roundTrip + TOLERANCE_MS < now();
    if (couldRenew && least > ROUND_TRIPS * roundTrip)
      report('no false loss', `${name(holding)} was lost without a reason: "${message}"`);
  }

  #checkLength(holding: Holding): void {
    const { server, now, weather, report } = this.init;
    const { lock, ttl } = holding;
    const [key = ''] = lock.keys;
    const left = server.leftOf(key, server.ledger.blockOf(key, lock.fencingToken)?.value ?? '');
    // A grant may be longer than a short `ttl`.
    if (left <= Math.max(ttl + EXCESS_MS, GRANT_MS, this.#minHoldOfTicket(holding)))
      return void this.#tooLong.delete(holding);
    const before = this.#tooLong.get(holding);
    const since = before?.ttl === ttl ? before.since : now();
    this.#tooLong.set(holding, { ttl, since });
    // One renewal notices the excess, and the next one shortens the lease.
    const limit = 2 * RENEWS_WITHIN * ttl + 4 * longestWay(weather) + TOLERANCE_MS;
    if (now() - Math.max(since, this.#workingSince(holding)) > limit)
      report('kept', `${name(holding)} wants ${key} for ${ttl} ms, and its lease lasts ${left.toFixed(0)} ms`);
  }

  /** Redis keeps the `minHold` of a ticket by its own clock. If that was set back, the next holder inherits the excess. */
  #minHoldOfTicket({ lock, grantedAt }: Holding): number {
    const { server, now } = this.init;
    if (!lock.isContinued) return 0;

    const setBack = server.setBacks.reduce((sum, { at, ms }) => (at <= grantedAt ? sum + ms : sum), 0);
    return grantedAt + setBack + EXCESS_MS - now();
  }

  /** A holder hears of it as soon as its process does. */
  #checkForced(holding: Holding): void {
    const { server, now, weather, report } = this.init;
    const { lock } = holding;
    for (const key of lock.keys) {
      const life = server.ledger.life(key, server.ledger.blockOf(key, lock.fencingToken)?.value ?? '');
      const toldFor = now() - Math.max(life?.toldAt ?? Infinity, this.#workingSince(holding));
      if (toldFor > 2 * longestWay(weather) + TOLERANCE_MS)
        report('notified in time', `${name(holding)} is not told that ${key} was taken away`);
    }
  }

  /** Since when the process can renew the lock. */
  #workingSince({ process, grantedAt }: Holding): number {
    return Math.max(grantedAt, process.lastPauseAt, this.init.goodSince(process));
  }

  /** The length of the shortest lease, when the first one began and ends, and when one of them was last taken away. */
  #leasesOf({ lock, terms }: Holding): Record<'least' | 'since' | 'endsAt' | 'disturbedAt', number> {
    const { ledger } = this.init.server;
    const length = this.init.weather.resends ? 'least' : 'ttl';
    const values = lock.keys.map((key) => ledger.blockOf(key, lock.fencingToken)?.value);
    const lives = lock.keys.map((key, index) => ledger.life(key, values[index] ?? ''));
    return {
      least: Math.min(terms.ttl, ...lives.map((life) => life?.[length] ?? terms.ttl)),
      since: Math.min(...lives.map((life) => life?.since ?? Infinity)),
      endsAt: Math.min(...lives.map((life) => life?.until ?? -Infinity)),
      disturbedAt: Math.max(...lock.keys.map((key) => ledger.disturbedAt(key))),
    };
  }
}
