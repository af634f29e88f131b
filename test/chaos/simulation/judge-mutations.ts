import { mutations, SCRIPTS } from './mutation.js';

/** Mistakes that harm the caller itself: it loses its lock or is refused without a reason, or learns of a loss too late. */
export const JUDGE_MUTATIONS = mutations([], {
  'a renewal that fails is not repeated soon': {
    invariant: 'no false loss',
    file: 'lease/renewal-tracker.ts',
    find: 'const RETRIES_PER_TTL = 12;',
    replace: 'const RETRIES_PER_TTL = 1;',
    weather: 'broken connections, nothing sent again',
  },
  'a temporary failure ends the wait of all callers': {
    invariant: 'no false refusal',
    file: 'queue/acquirer.ts',
    find: 'if (!failure.transient) this.waiters.rejectAll();',
    replace: 'this.waiters.rejectAll();',
    weather: 'full memory',
  },
  'a caller gets the outcome of an earlier attempt while the next one is in flight': {
    invariant: 'no false refusal',
    file: 'queue/key-coordinator.ts',
    find: "case 'attempting':\n        return true;",
    replace: "case 'attempting':\n        return reason.kind === 'none';",
    weather: 'calls that try once from afar',
  },
  'a key that expired is granted, although the next process may hang too': {
    invariant: 'liveness',
    file: `${SCRIPTS}/acquire-or-queue.script.ts`,
    find: 'waits and inbox, wasFree)',
    replace: 'waits and inbox)',
    weather: 'leaders that hang and die',
  },
  'a lease stays too long after the clock was set back': {
    invariant: 'kept',
    file: `${SCRIPTS}/renew.script.ts`,
    find: 'isClearlyLonger and LONGER or RENEWED',
    replace: 'RENEWED',
    weather: 'a server clock that is set',
  },
  'a process sleeps for long although a request has come': {
    invariant: 'liveness',
    file: 'queue/acquirer.ts',
    find: 'isExpiryFinal, allowsLongSleep)',
    replace: 'isExpiryFinal, this.waiters.hasOnlyLongWaits)',
    weather: 'long leases, lost wake-ups',
    firstSeed: 900_744,
  },
  'a failed extension changes the length of the next renewals': {
    invariant: 'no false loss',
    file: 'lock/held-lock.ts',
    find: 'void lease.setTtl(previousTtls[index]);',
    replace: 'void lease.setTtl(Math.max(lease.longestTtl, previousTtls[index] ?? 0));',
    weather: 'extensions that fail',
  },
  'a process that moves to another server does not check its leases': {
    invariant: 'notified in time',
    file: 'lock-engine.ts',
    find: 'for (const lease of this.#registry.leases) lease.renewNow();',
    replace: '',
    weather: 'a server that is replaced behind its connections',
  },
});
