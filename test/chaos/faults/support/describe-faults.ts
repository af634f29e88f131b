import { beforeAll, describe, expect, it } from '@jest/globals';
import { faultsOn } from '../../harness/faults/faults.js';
import type { Conditions } from '../../harness/servers/conditions.js';
import type { TopologyName } from '../../harness/servers/start-topology.js';
import { STAGES } from './stages.js';
import { strikeApps, type Violations } from './strike-apps.js';
import { startOpener, type Opener } from './world.js';

/**
 * Injects each of this topology's faults at each stage of a lock's life, with each kind of client. Checks that:
 *
 * - no call hangs
 * - a lock that is already held is not reported as a Redis failure
 * - a holder still has its key, or was notified once and in time
 * - nothing is left in Redis, and the next caller gets the lock
 *
 * `conditions`, such as TLS, only apply to the first kind of client, so each fault is also tested without them.
 */
export function describeFaults(topology: TopologyName, conditions: Conditions = {}): void {
  describe(`faults on the topology "${topology}"`, () => {
    let open: Opener;

    beforeAll(async () => {
      open = await startOpener(topology, conditions);
    });

    describe.each(faultsOn(topology))('$name', (fault) => {
      let violations: Violations;

      beforeAll(async () => {
        violations = await strikeApps(fault, open);
      });

      it.each(Object.keys(STAGES))('while %s', (stage) => {
        expect(violations.get(stage)).toEqual([]);
      });
    });
  });
}
