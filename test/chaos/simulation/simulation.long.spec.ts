import { expect, it } from '@jest/globals';
import { HEAVY_WORK_LIMIT_MS } from '../../support/timeouts.mjs';
import { runProgram } from '../../support/run-program.js';
import { SEED } from '../../support/seed.js';

/** `.ci/full simulation` has more worlds, and other seeds. */
const WORLDS = 40;

/**
 * The simulation checks these invariants after every step of every world:
 *
 * - exclusion: unless a holder was notified of a loss, it has the key on the server, and no other caller has it. The only
 *   excuse is a key that was taken away by force, until the holder can know it. If the name of a server leads to another
 *   one, each of the two may have a holder until all processes have moved. With a quorum, there is no excuse while
 *   only a minority of the servers fails. Callers share a key only if all of them allow it, and readers only share it with
 *   readers. At most one caller continues a lock with its ticket, and no other caller had the key in between.
 * - fencing: tokens increase from holder to holder, even if data is lost. No token is used twice. Callers that share a key
 *   get their tokens in any order.
 * - timeout: no caller waits longer than it asked for, apart from the time in which its process was blocked. `lead()`
 *   ends when it is asked to.
 * - fairness: if other processes want the key all the time, each waiting process still gets its turn. This includes
 *   processes that poll, programs without this package, and writers beside steady readers. A process whose leader failed
 *   does not lead for a second.
 * - notified in time: no holder believes in a lease that the server no longer has. Leaders are notified when they have to
 *   finish.
 * - nothing left: at the end, there are no values, queues and timers. A process that was shut down leaves nothing behind.
 * - kept: no key becomes free before its `minHold` or the time of its ticket is over, unless it is taken away by force.
 *   No lease lasts much longer than its holder wants, even if the server's clock was set. On a quorum, a `minHold`
 *   whose release has succeeded outlasts a rolling restart.
 * - liveness: while callers wait, a free key or a free permit is taken within two seconds, whatever was lost, or within 25 s
 *   if all their waits are above 60 s. If a process is ready to lead, there is a new leader after one lease and that time,
 *   and 0.3 s more for each process that hangs in the queue. A caller whose ticket is still valid continues the lock.
 * - no false alarm: callers get an error about Redis only if Redis failed.
 * - no false refusal: a caller is refused only if there was no room for it at some moment of its call, or Redis failed.
 *   On a Cluster, a dead process in the queue counts as waiting for two seconds after the first such refusal. On a quorum, a
 *   tie leaves room. While servers fail, a value that stays on one of them for 100 ms counts as a holder.
 * - no false loss: a lock is lost only if it could not be renewed in time, was deleted, or was taken by force. A caller
 *   begins with its whole `ttl`, or with half of it if the lease may come from another caller of its process.
 * - no crash: nothing throws or rejects except the documented errors.
 */
it(
  `every invariant holds in ${WORLDS} simulated worlds (SEED=${SEED})`,
  async () => {
    // In a process of its own, because global objects are several times slower inside a test.
    const program = runProgram('chaos/simulation/run.ts', {}, '--seeds', String(WORLDS), '--from', String(SEED));
    const { code } = await program.exited;
    const output = program.output();
    // A failure prints the command that replays its world.
    expect({ code, output }).toEqual({ code: 0, output: expect.stringMatching(/ nothing went wrong\n$/u) });
    // With fewer locks, the checks would prove little.
    expect(Number(/(\d+) locks/u.exec(output)?.[1])).toBeGreaterThan(WORLDS * 5);
  },
  HEAVY_WORK_LIMIT_MS,
);
