import { GRANT_MUTATIONS } from './grant-mutations.js';
import { JOB_MUTATIONS } from './jobs/job-mutations.js';
import { JUDGE_MUTATIONS } from './judge-mutations.js';
import { LEADER_MUTATIONS } from './leader-mutations.js';
import { mutations, type Mutation } from './mutation.js';
import { QUORUM_MUTATIONS } from './quorum/quorum-mutations.js';
import { SEVERAL_KEYS_MUTATIONS } from './several-keys-mutations.js';
import { SHARED_MUTATIONS } from './shared-mutations.js';
import { TICKET_MUTATIONS } from './ticket-mutations.js';

const WAITING = 'unit/engine/queue/key-coordinator-wait.spec.ts';

const ENGINE_MUTATIONS = mutations([], {
  'a process that holds the key stays in its queue': {
    file: 'queue/key-coordinator.ts',
    find: 'this.#isHeldExclusively && this.#waiters.size > 0 &&',
    replace: 'this.#isHeldExclusively &&',
    spec: WAITING,
  },
  'a process stays in a queue in which it does not wait': {
    file: 'queue/wake-ups.ts',
    find: 'this.context.store.leaveQueue(key)',
    replace: "if (key === '') this.context.store.leaveQueue(key)",
    spec: WAITING,
  },
  'a process that may have got the key by a late command sleeps for long': {
    file: 'queue/acquirer.ts',
    find: ' && !cleaner.isInDoubt(value)',
    replace: '',
    spec: WAITING,
  },
  'a process that ends while its key expires does not wake the next one': {
    file: '../stores/scripts/release.script.ts',
    find: 'firstHolder.endsAt <= now + SILENT_RELEASE_MS',
    replace: 'false',
    spec: 'chaos/simulation/queue-in-redis.spec.ts',
  },
  'a lease counts from the reply, not from the sending': {
    invariant: 'notified in time',
    file: 'queue/key-coordinator.ts',
    find: '      sentAt,\n',
    replace: '      sentAt: now + 0 * sentAt,\n',
  },
  'isHeld ignores the deadline': {
    invariant: 'notified in time',
    file: 'lease/lease.ts',
    find: "if (this.#state === 'held' && now >= this.validUntil) this.markLost(this.#tracker.lossAt(now, this.#autoRenews));",
    replace: '',
  },
  'a value with an unknown outcome is not removed': {
    invariant: 'nothing left',
    file: 'queue/pending-acquisition.ts',
    find: 'this.#mayBeQueued || cleaner.isInDoubt(value)',
    replace: 'this.#mayBeQueued',
  },
  'a wake-up that arrives before the reply is ignored': {
    invariant: 'liveness',
    file: 'queue/acquirer.ts',
    find: 'void this.#loop.reply.then(retry, retry);',
    replace: 'return;',
  },
  'a caller gets a lock whose lease ended before the reply arrived': {
    invariant: 'notified in time',
    file: 'queue/attempt.ts',
    find: 'leaseDeadline(sentAt, lasts ?? waiter.request.options.ttl)',
    replace: 'leaseDeadline(sentAt, lasts ?? waiter.request.options.ttl) * 2',
  },
  'a caller that aborts stays in the queue': {
    invariant: 'timeout',
    file: 'queue/waiter.ts',
    find: 'listenForAbort(signal, this);',
    replace: '',
  },
  'no process leaves the queue': {
    invariant: 'nothing left',
    file: 'queue/pending-acquisition.ts',
    find: 'this.#mayBeQueued || cleaner.isInDoubt(value)',
    replace: 'cleaner.isInDoubt(value)',
  },
  'two callers get the same fencing token': {
    invariant: 'fencing',
    file: 'lease/quantum.ts',
    find: 'this.#nextToken += 1;',
    replace: '',
  },
  'a new quantum reserves too few fencing tokens': {
    invariant: 'fencing',
    file: 'lease/quantum.ts',
    find: 'store.renewQuantum({ key, value, ttl, tokens, lookaheadMs })',
    replace: 'store.renewQuantum({ key, value, ttl, tokens: 1, lookaheadMs })',
  },
  'the time limit of a caller is ignored': {
    invariant: 'timeout',
    file: 'queue/waiter-queue.ts',
    find: 'this.onAbort(waiter, this.#errorFor(waiter));',
    replace: 'void waiter;',
  },
  'a process that missed its wake-up sleeps until the lease ends': {
    invariant: 'liveness',
    file: 'queue/backoff.ts',
    find: 'Math.ceil(remaining) + 1) : longest',
    replace: 'Math.ceil(remaining) + 1) : remaining',
  },
  'a waiting process has no timer': {
    invariant: 'liveness',
    file: 'queue/acquirer.ts',
    find: "this.context.clock.setTimer(ms, () => this.attempt(), 'process')",
    replace: 'void ms',
  },
  'a key is never free for programs that do not queue': {
    invariant: 'fairness',
    file: 'queue/key-coordinator.ts',
    find: 'if (this.#isGapDue(lease, now)) {',
    replace: 'if (now < 0) {',
  },
  'a quantum does not end': {
    invariant: 'fairness',
    file: 'lease/quantum.ts',
    find: 'now >= this.#endsAt && this.served > 0',
    replace: 'now === this.#endsAt + Infinity',
  },
  'a process that polls does not say when it will poll again': {
    invariant: 'fairness',
    file: 'queue/attempt.ts',
    find: "nextPollInMs: mode.kind === 'polls' ? mode.ms : undefined",
    replace: 'nextPollInMs: undefined',
  },
  'a subscriber that closes for a while counts as refused': {
    invariant: 'no false alarm',
    file: 'queue/wake-ups.ts',
    find: 'if (refusal !== undefined) log.wakeUpsRefused(refusal);',
    replace: "log.wakeUpsRefused(refusal ?? new Error('closed'));",
  },
  'a value that was removed may come back by a late command': {
    invariant: 'nothing left',
    file: 'store/cleaner.ts',
    find: 'void this.#removeAgainLater(task);',
    replace: 'return;',
  },
  'a renewal changes the time of a key after its release': {
    file: 'lease/lease-releaser.ts',
    find: 'if (keepFor > 0) this.#repeatAfterRenewals(',
    replace: 'if (keepFor < 0) this.#repeatAfterRenewals(',
    spec: 'unit/engine/lock/hand-off.spec.ts',
  },
  'a process that has passed the key on does not know that it is taken': {
    invariant: 'no false alarm',
    file: 'queue/waiter-queue.ts',
    find: 'if (this.size > 0) this.setReason(TAKEN);',
    replace: '',
    // Only callers whose time is up before the next reply get a wrong error.
    weather: 'grants that cross',
  },
  'the message that a lock was force-released overtakes the reply that grants it': {
    invariant: 'notified in time',
    file: 'queue/wake-ups.ts',
    find: 'store.inspect(key).then(checkAgain, checkAgain);',
    replace: 'checkAgain();',
    weather: 'long leases, dead processes',
  },
  'a lease that serves no caller is released twice': {
    invariant: 'no crash',
    file: 'queue/key-coordinator.ts',
    find: 'this.context.releaser.releaseInBackground(lease);',
    replace: '[0, 0].forEach((keepFor) => this.context.releaser.releaseInBackground(lease, keepFor));',
  },
});

/**
 * The mutations show that the checks of the simulation can fail. Two or three for one invariant are enough in a list. Add
 * another only if it reaches a check, a fault or a weather that the others do not.
 */
export const MUTATIONS: readonly Mutation[] = [
  ...ENGINE_MUTATIONS,
  ...GRANT_MUTATIONS,
  ...SEVERAL_KEYS_MUTATIONS,
  ...SHARED_MUTATIONS,
  ...TICKET_MUTATIONS,
  ...LEADER_MUTATIONS,
  ...QUORUM_MUTATIONS,
  ...JUDGE_MUTATIONS,
  ...JOB_MUTATIONS,
];
