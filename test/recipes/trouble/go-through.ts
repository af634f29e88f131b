import { randomUUID } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { SECRET } from '../../../sample/recipes/webhook/signature.guard.js';
import { cleanUp } from '../../support/clean-up.js';
import { startRedis } from '../../support/redis-server.js';
import { Fleet } from './fleet.js';
import { Journal, type Run } from './journal.js';
import type { History, Row } from './row.js';
import { ROWS } from './rows/all.js';
import type { Trouble } from './troubles.js';

/** The time limit for each wait. It outlasts a handed-off lock, and the time BullMQ needs to find a stalled job. */
const PHASE_LIMIT_MS = 90_000;

export interface Outcome {
  readonly journal: Journal;
  readonly historyOf: (row: Row) => History;
}

/** Runs all recipes under load during one disruption, such as a Redis restart. Stops all replicas before returning. */
export async function goThrough(trouble: Trouble, postgresUrl: string): Promise<Outcome> {
  const { outlastsGrace = false } = trouble;
  const redis = await startRedis({ settings: ['appendonly yes'] });
  const queueUrl = trouble.hasQueueServer ? (await startRedis()).url : redis.url;
  const { db, url } = await createTables(postgresUrl);
  const journal = await createJournal();
  const historyOf = ({ name }: Row): History => {
    return { runs: journal.runsOf(name), replies: journal.repliesOf(name), db, queueUrl, outlastsGrace };
  };
  const untilEachRowHas = (isWanted: (run: Run) => boolean) =>
    untilEachRow(({ name }) => journal.runsOf(name).some(isWanted));

  // 1. Two replicas work under load.
  const env = { REDIS_URL: redis.url, QUEUE_URL: queueUrl, POSTGRES_URL: url, WEBHOOK_SECRET: SECRET };
  const fleet = new Fleet(journal, outlastsGrace ? { ...env, SHUTDOWN_GRACE: '1s' } : env);
  cleanUp(() => fleet.stopLoad());
  await Promise.all([fleet.add(), fleet.add()]);
  for (const row of ROWS) fleet.startLoad(row);
  await untilEachRowHas(({ outcome }) => outcome === 'done');

  // 2. The trouble begins while each row is in the middle of its work.
  await Promise.all(fleet.replicas.map((replica) => replica.pause()));
  await untilEachRowHas(({ isPaused, outcome }) => isPaused && outcome === 'unfinished');
  journal.add({ type: 'phase', phase: 'trouble' });
  await trouble.strike(fleet, redis);

  // 3. After the trouble, each recipe must complete new work, and then finish its background work.
  journal.add({ type: 'phase', phase: 'recovery' });
  const recovery = journal.startOf('recovery');
  await untilEachRowHas(({ begin, outcome }) => begin > recovery && outcome === 'done');
  await fleet.stopLoad();
  await untilEachRow((row) => row.isIdle?.(historyOf(row)) ?? true);
  await Promise.all(fleet.replicas.slice().map((replica) => fleet.remove(replica)));
  return { journal, historyOf };
}

/** Gives up without an error, so that a row that is stuck only fails its own test. */
async function untilEachRow(isReady: (row: Row) => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + PHASE_LIMIT_MS;
  for (const row of ROWS) {
    while (!(await isReady(row)) && performance.now() < deadline) await sleep(100);
  }
}

async function createTables(postgresUrl: string): Promise<{ db: Pool; url: string }> {
  const schema = `trouble_${randomUUID().replaceAll('-', '')}`;
  const url = `${postgresUrl}?options=${encodeURIComponent(`-c search_path=${schema}`)}`;
  const db = new Pool({ connectionString: url });
  cleanUp(() => db.end());
  await db.query([`create schema ${schema}`, ...ROWS.flatMap(({ tables }) => tables ?? [])].join(';'));
  return { db, url };
}

async function createJournal(): Promise<Journal> {
  const folder = await mkdtemp(join(tmpdir(), 'journal-'));
  cleanUp(() => rm(folder, { recursive: true }));
  const file = join(folder, 'journal');
  await writeFile(file, '');
  return new Journal(file);
}
