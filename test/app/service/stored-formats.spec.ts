// What earlier formats have left in Redis is read whole. The texts were copied from a server after the named commit had
// written them. Only their times are moved to the present. Add to them when the format changes, and never edit one.
import { beforeEach, describe, expect, it } from '@jest/globals';
import type { RedisLockService } from 'nestjs-redis-lock';
import { startContext } from '../../support/nest-context.js';
import { sendCommand } from '../../support/send-command.js';
import { uniqueKey } from '../../support/unique-key.js';

const HOUR = 3_600_000;
const OWNER = 'vm:20585:rthgan1kdkrw';

let locks: RedisLockService;
let keyPrefix: string;

beforeEach(async () => {
  keyPrefix = `${uniqueKey('app')}:`;
  ({ locks } = await startContext({ lock: { keyPrefix } }));
});

/** Stores the lock `a`, or one of its other keys. */
function store(value: string, part?: 'fence' | 'job'): Promise<unknown> {
  const key = part === undefined ? `${keyPrefix}a` : `{${keyPrefix}a}${keyPrefix}a\u001f${part}`;
  return sendCommand(process.env.TEST_REDIS_URL ?? '', 'SET', key, value, 'PX', HOUR);
}

describe('format 1, from c4dce59', () => {
  it('a lock has its holder and its token, and the next token is greater', async () => {
    const fencingToken = (Date.now() + HOUR) * 1_000;
    await store(`${OWNER}#1 POST /orders 1`);
    await store(String(fencingToken), 'fence');

    expect(await locks.inspect('a')).toMatchObject({ owner: `${OWNER}#1`, metadata: 'POST /orders 1', fencingToken });
    expect(await locks.tryAcquire('a')).toBeNull();

    await locks.forceRelease('a');
    expect((await locks.acquire('a')).fencingToken).toBeGreaterThan(fencingToken);
  });
});

describe('format 2, from 770c85ab', () => {
  it('a holder with permits keeps its permit and its metadata', async () => {
    await store(`.2.${OWNER}#2/a%20b%2Fü ${Date.now() + HOUR}`);

    expect(await locks.inspect('a')).toMatchObject({ permits: 2, holders: [{ metadata: 'a b/ü' }] });
    expect(await locks.tryAcquire('a', { permits: 2 })).not.toBeNull();
    expect(await locks.tryAcquire('a', { permits: 2 })).toBeNull();
  });

  it('a reader keeps out writers, but not readers', async () => {
    await store(`.0.${OWNER}#3 ${Date.now() + HOUR}`);

    expect(await locks.tryAcquire('a')).toBeNull();
    expect(await locks.tryAcquire('a', { shared: true })).not.toBeNull();
  });

  it('a ticket continues its lock', async () => {
    await store(`${OWNER}#4`);

    const lock = await locks.acquire('a', { ticket: '1.dm06MjA1ODU6cnRoZ2FuMWtka3J3IzQ', wait: 0 });
    expect(lock.isContinued).toBe(true);
  });
});

describe.each<[string, (run: { due: number; owner: string }, ending?: string) => object]>([
  ['format 3, from 770c85ab', (run) => ({ tick: run.due, run })],
  [
    'format 4, from 6ab52155',
    (run, ending) => ({
      tick: run.due,
      calledAt: run.due,
      progress: { runId: `${run.owner}@${run.due}`, attempt: 1, crashes: 0, ending },
      begun: [run.due],
      run,
      runFormat: 4,
    }),
  ],
])('%s', (_, recordOf) => {
  it.each([
    ['succeeded', 'succeeded', { ran: false, reason: 'elsewhere' }],
    ['failed', 'failed', { ran: false, reason: 'elsewhere' }],
    ['running', 'interrupted', { ran: true, result: 2 }],
  ])('a run that is stored as %s shows as %s, and is only repeated if unfinished', async (state, shown, outcome) => {
    const due = Date.now() - 60_000;
    const end = state === 'running' ? {} : { endedAt: due + 9 };
    const run = { due, startedAt: due, ...end, state, attempt: 1, owner: `${OWNER}#6` };
    await store(`${due * 1_000} ${JSON.stringify(recordOf(run, state === 'running' ? undefined : state))}`, 'job');

    expect(await locks.lastRun('a')).toEqual({ ...run, state: shown });
    const options = { due: new Date(due), catchUp: HOUR, onInterrupted: 'repeat' } as const;
    expect(await locks.runOnce('a', options, (_lock, { attempt }) => attempt)).toEqual(outcome);
  });
});
