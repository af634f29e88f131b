import { beforeAll, describe, expect, it } from '@jest/globals';
import { faultsOn } from '../../harness/faults/faults.js';
import type { Fault } from '../../harness/faults/fault.js';
import type { TopologyName } from '../../harness/servers/start-topology.js';
import { reportRetry } from '../../../support/report-retry.js';
import { STAGES } from './stages.js';
import { strikeApps } from './strike-apps.js';
import { startOpener, type Opener } from './world.js';

/**
 * Plays each fault that can happen on this topology, at each stage of a lock's life, with each kind of client. Checks that:
 *
 * - no call hangs
 * - a taken lock is not reported as a broken Redis
 * - a holder still has its key, or was notified once and in time
 * - nothing is left in Redis, and the next caller gets the lock
 */
export function describeFaults(topology: TopologyName): void {
  describe(`faults on the topology "${topology}"`, () => {
    let open: Opener;

    beforeAll(async () => {
      open = await startOpener(topology);
    });

    describe.each(faultsOn(topology))('$name', (fault) => {
      let verdicts: Verdicts;

      beforeAll(async () => {
        verdicts = await judge(`${topology}: ${fault.name}`, fault, open);
      });

      it.each(Object.keys(STAGES))('while %s', (stage) => {
        expect(verdicts.get(stage)).toEqual([]);
      });
    });
  });
}

/** The violations of each stage. */
type Verdicts = Map<string, readonly string[]>;

const ATTEMPTS = 3;
const SLOWER = 2;

/**
 * Lets a fault strike all stages and clients at once. If a stage fails because the machine or the server was too slow, it
 * is printed, and runs again with times twice as long. Violations that no delay explains, such as two holders, count in
 * every attempt. A stage without a verdict has failed.
 */
async function judge(title: string, fault: Fault, open: Opener): Promise<Verdicts> {
  const verdicts: Verdicts = new Map();
  for (
    let turn = 1, scale = 1;
    turn <= ATTEMPTS && verdicts.size < Object.keys(STAGES).length;
    turn += 1, scale *= SLOWER
  ) {
    const { findings, isSlow } = await strikeApps(fault, scale, open);
    for (const [stage, { wrong, late }] of findings) {
      const isExcused = isSlow && wrong.length === 0 && late.length > 0;
      if (isExcused && turn < ATTEMPTS) {
        reportRetry(`${title} while ${stage}`, `attempt ${turn} of ${ATTEMPTS} was slow`, late);
      } else {
        verdicts.set(stage, [...(verdicts.get(stage) ?? []), ...wrong, ...late]);
      }
    }
  }
  return verdicts;
}
