/*
 * Transfers on three replicas, which lock two accounts in random order inside a PostgreSQL transaction.
 *
 * A replica freezes itself between two steps of a transfer, and never at an arbitrary moment. That leaves out one window on
 * purpose: after the module has checked the locks, and before the COMMIT has left the process. A freeze there can lose
 * money. The next holder reads the old balance, waits for the row lock, and overwrites the late commit. Only a check in the
 * database, such as a fencing token, closes that window.
 */
import { expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { openAccounts, readTotal, TOTAL } from '../../../tools/bench/transfers/accounts.mjs';
import { Worker } from '../../../tools/bench/worker-process.mjs';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startPostgres } from '../../support/postgres.js';
import { Dice } from '../../support/random.mjs';
import { startRedis } from '../../support/redis-server.js';
import { compileOnce } from '../../support/run-compiled.js';
import { SEED } from '../../support/seed.js';

const TTL = 500;
const ROUNDS = 2;
const FREEZES_PER_ROUND = 6;

const dice = new Dice(SEED);

async function startReplica(postgres: string, redis: string): Promise<Worker> {
  const args = [postgres, redis, `${TTL}`, `${dice.below(2 ** 32)}`];
  const replica = new Worker(await compileOnce('app/service/programs/transfer-replica.ts'), args);
  cleanUp(() => replica.kill());
  await replica.ready;
  return replica;
}

const isFrozen = ({ pid }: Worker): boolean =>
  execFileSync('ps', ['-o', 'state=', '-p', `${pid}`], { encoding: 'utf8' }).startsWith('T');

async function freezePastLease(replica: Worker): Promise<void> {
  await replica.ask('freezeAfter', dice.below(20));
  await eventually(() => isFrozen(replica));
  // The leases expire in the first half. In the second half, other replicas use the accounts.
  await sleep(2 * TTL);
  process.kill(replica.pid!, 'SIGCONT');
}

it(`transfers keep their total through deadlocks, freezes and Redis restarts (seed ${SEED})`, async () => {
  const [postgres, redis] = await Promise.all([startPostgres(), startRedis()]);
  await openAccounts(postgres);
  const replicas = await Promise.all(dice.times(3, () => startReplica(postgres, redis.url)));

  const countOf = async (wanted: string): Promise<number> => {
    const outcomes: string[][] = await Promise.all(replicas.map((replica) => replica.ask('outcomes')));
    return outcomes.flat().filter((outcome) => outcome === wanted).length;
  };
  const untilNext = async (outcome: string): Promise<void> => {
    const before = await countOf(outcome);
    await eventually(async () => (await countOf(outcome)) > before);
  };

  for (let round = 0; round < ROUNDS; round += 1) {
    for (let freeze = 0; freeze < FREEZES_PER_ROUND; freeze += 1) {
      await freezePastLease(dice.pick(...replicas));
      expect(await readTotal(postgres)).toBe(TOTAL);
    }
    await redis.restart();
    await untilNext('deadlock');
    await untilNext('commit');
  }
  await Promise.all(replicas.map((replica) => replica.ask('stop')));

  expect(await readTotal(postgres)).toBe(TOTAL);
  expect(await countOf('commit refused with LOCK_LOST')).toBeGreaterThan(0);
});
