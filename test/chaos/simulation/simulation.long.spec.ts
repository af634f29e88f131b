import { expect, it } from '@jest/globals';
import { HEAVY_WORK_LIMIT_MS } from '../../support/timeouts.mjs';
import { runProgram } from '../../support/run-program.js';
import { SEED } from '../../support/seed.js';

/** `.ci/full simulation` runs more worlds, with other seeds. */
const WORLDS = 40;
const TRANSACTION_WORLDS = 20;

/**
 * The simulation checks these invariants after every step of every world:
 *
 * - exclusion: until a holder is notified of a loss, the server stores its key, and no other caller holds that key. If
 *   the key was taken away by force, the holder is excused until it can know that. If a host name starts leading to
 *   another server, both servers may have a holder until all processes have moved. With a quorum, failures of a
 *   minority of the servers excuse nothing. Callers share a key only if all of them allow it, and readers only share
 *   with readers. At most one caller continues a lock with its ticket, and no other caller holds the key in between.
 *   All spellings of a key count as one key. Inner calls and the calls in one transaction take turns by the same rules,
 *   unless one runs inside the other.
 * - fencing: tokens increase from holder to holder, even if data is lost. No token is used twice. Callers that share a
 *   key get their tokens in any order. An inner call is not a new holder, but the next holder's token exceeds its token.
 * - timeout: no caller waits longer than it asked to, not counting the time for which its process was blocked. `lead()`
 *   ends when it is asked to.
 * - fairness: if other processes want the key all the time, each waiting process still gets its turn. This includes
 *   processes that poll, programs without this package, and writers that compete with a stream of readers. After its
 *   leader function fails, a process waits a second before it leads again.
 * - notified in time: no holder believes in a lease that the server no longer has. Leaders are notified when they have
 *   to finish. No inner call begins under a lost lock.
 * - nothing left: at the end, no lock values, queues or timers remain. A process that was shut down leaves nothing.
 * - kept: no key becomes free before its `minHold` is over or its ticket has expired, unless it is taken away by force.
 *   No lease lasts much longer than its holder wants, even if the server's clock was changed. With a quorum, a
 *   `minHold` survives a rolling restart if its release has succeeded. If an exclusive call has run a query, no caller
 *   outside its transaction gets the key until that transaction has ended, unless the lock is lost. That includes
 *   a sibling that has inherited the transaction's start, if the call got the transaction as an argument.
 * - fresh: a query under an exclusive lock is refused if that lock was acquired after the transaction's snapshot. A lock
 *   never causes a refusal if the transaction's first query was its own work, or if the transaction began under it.
 * - guarded commit: a transaction does not commit if it has run a query under an exclusive lock that its process knows
 *   to be lost. No other commit is refused. `maxHold`, `renew: false` and a shutdown do not count as a loss. Jobs,
 *   leaders, `acquire()` and `transaction: false` are exempt.
 * - no deadlock: while its processes run and are connected, a circle of waiting transactions ends within two seconds of
 *   its members' last progress. On a slow link, the limit is one second plus eight round trips. Circles that overlap
 *   get that time for each victim. A circle within one process needs no connection. After an outdated report has
 *   expired, a circle gets another second.
 * - no false victim: a call in a transaction is refused before its `wait` is over only if it was in a real circle at
 *   some moment of that wait. No circle gets two victims.
 * - liveness: even if messages are lost, a waiting caller acquires a free key or permit within two seconds, or within
 *   25 s if every `wait` is above 60 s. If a process is ready to lead, there is a new leader within one lease plus that
 *   time, plus 0.3 s for each hanging process in the queue. A caller with a valid ticket continues the lock.
 * - no false alarm: callers get an error about Redis only if Redis failed.
 * - no false refusal: a caller is refused only if no permit was free for it at some moment of its call, or Redis
 *   failed. On a Cluster, a dead process in the queue counts as waiting for two seconds after the first such refusal.
 *   With a quorum, a tie does not count as a holder. While servers fail, a value that stays on one for 100 ms does.
 *   A call that borrows its keys from an outer call or its transaction is refused only when its `wait` is over, and
 *   only while another call has the turn.
 * - no false loss: a lock is lost only if it could not be renewed in time, was deleted, or was taken by force. A holder
 *   starts with its whole `ttl`, or with half of it if the lease may come from another caller of its process.
 * - no command: an inner call that shares one held lock sends nothing to Redis. A process only exchanges reports while
 *   a call in one of its transactions has waited for a second, or to withdraw its last report.
 * - no crash: nothing throws or rejects except the documented errors.
 *
 * After a restart or a failover that loses writes, all of this still applies to each holder that is back within the
 * grace period. `Window` in watchers/ledger.ts lists the exceptions. A call may take until that period ends, plus the
 * time for its commands, and gets no error because of it.
 */
it(
  `every invariant holds in ${WORLDS} simulated worlds (SEED=${SEED})`,
  async () => {
    const output = await simulate('--seeds', String(WORLDS));
    // If the worlds granted hardly any locks, the invariants would hold trivially.
    expect(Number(/(\d+) locks/u.exec(output)?.[1])).toBeGreaterThan(WORLDS * 5);
  },
  HEAVY_WORK_LIMIT_MS,
);

it(
  `every invariant holds in ${TRANSACTION_WORLDS} worlds whose transactions deadlock (SEED=${SEED})`,
  async () => {
    const output = await simulate('--seeds', String(TRANSACTION_WORLDS), '--kind', 'single', '--transactions', '2');
    expect(output).toMatch(/ [1-9]\d* victims, [1-9]\d* refused commits/u);
  },
  HEAVY_WORK_LIMIT_MS,
);

/** Uses a child process, because access to globals is several times slower inside Jest. */
async function simulate(...options: string[]): Promise<string> {
  const program = runProgram('chaos/simulation/run.ts', {}, ...options, '--from', String(SEED));
  const { code } = await program.exited;
  const output = program.output();
  // A failure prints the command that replays its world.
  expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/ nothing went wrong\n$/u) });
  return output;
}
