import { setTimeout as sleep } from 'node:timers/promises';
import type { RedisServer } from '../../support/redis-server.js';
import type { Fleet, Replica } from './fleet.js';

export interface Trouble {
  readonly name: string;
  /** Whether BullMQ uses a separate Redis server, and so keeps delivering jobs during the outage. */
  readonly hasQueueServer?: boolean;
  /** Whether the replicas get a `shutdownGrace` that is shorter than their work. */
  readonly outlastsGrace?: boolean;
  /** Begins when both replicas are paused in the middle of their work, and has to resume them. */
  readonly strike: (fleet: Fleet, redis: RedisServer) => Promise<void>;
}

/** Restarts Redis. One replica finishes its work during the outage, and the other one only after it. */
const restart =
  (downMs: number): Trouble['strike'] =>
  async ({ replicas: [first, second] }, redis) => {
    process.kill(redis.pid, 'SIGTERM');
    await redis.exited;
    first!.resume();
    await sleep(downMs);
    await redis.restart();
    second!.resume();
  };

/** Replaces the replicas one by one. After its SIGTERM, the work of a replica lasts until `workEnds` resolves. */
const deploy =
  (workEnds: (replica: Replica) => Promise<unknown>): Trouble['strike'] =>
  async (fleet) => {
    for (const old of fleet.replicas.slice()) {
      await Promise.all([fleet.remove(old), workEnds(old).then(() => old.resume())]);
      await fleet.add();
    }
  };

export const TROUBLES: readonly Trouble[] = [
  { name: 'a Redis restart within backendWait', strike: restart(800) },
  // This also outlasts the leases of 5 s that jobs and some recipes have.
  { name: 'a Redis restart beyond backendWait', strike: restart(6_000) },
  { name: 'a Redis restart that spares the queues', hasQueueServer: true, strike: restart(4_000) },
  // A second is long enough for the shutdown to reject waiting requests.
  { name: 'a deploy', strike: deploy(() => sleep(1_000)) },
  {
    name: 'a deploy whose work outlasts shutdownGrace',
    outlastsGrace: true,
    // The work goes on without its locks for a second, while other replicas acquire them.
    strike: deploy(({ program }) => program.printed(/<lost: shutdown>/u).then(() => sleep(1_000))),
  },
];
