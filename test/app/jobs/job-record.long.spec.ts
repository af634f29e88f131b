import { expect, it, jest } from '@jest/globals';
import { Cron } from '@nestjs/schedule';
import { CronJob } from 'cron';
import { WRITE_RECORD } from '../../../lib/locks/stores/scripts/write-record.script.js';
import { cleanUp } from '../../support/clean-up.js';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { shaOf } from '../../support/sha-of.js';
import { WARM_UP } from '../../support/timeouts.mjs';
import { Fleet, lastTick, modulesOn, NAME, type FleetInit } from './support/fleet.js';

const HOUR = 3_600_000;
const WEEK = 7 * 24 * HOUR;
const RECORD = `{lock:${NAME}}lock:${NAME}\u001fjob`;
const TOMBSTONE = `{lock:${NAME}}lock:${NAME}\u001fremoved`;

async function start(count: number, init: FleetInit = {}) {
  const server = await startRedis();
  const proxy = await startFaultProxy(server.port);
  const module = { keyPrefix: 'lock:', defaults: { ...WARM_UP, ttl: 60_000 } };
  const fleet = await new Fleet(modulesOn(proxy.url), { ...init, module }).start(count);
  return { server, proxy, fleet };
}

async function scriptCalls(server: RedisServer): Promise<number> {
  const stats = String(await server.command('INFO', 'commandstats'));
  return [...stats.matchAll(/cmdstat_eval(?:sha)?:calls=(\d+)/gu)].reduce((sum, [, calls]) => sum + Number(calls), 0);
}

it('the record of a job expires a week after its next tick', async () => {
  const next = Date.now() + 10 * HOUR;
  const { server } = await start(1, { schedule: Cron(new Date(next)) });

  const ttl = await eventually(async () => Math.max(0, Number(await server.command('PTTL', RECORD))));
  expect((Date.now() + ttl - next) / WEEK).toBeCloseTo(1, 3);
});

it('only the tombstone of a removed job stays, until a replica whose clock is behind has passed catchUp', async () => {
  const { server, fleet } = await start(1, { options: { catchUp: HOUR, minHold: 60_000 } });
  const due = lastTick();
  await fleet.fire(due);
  await fleet.replicas[0]!.locks.internals.jobs.records.remove(NAME);

  expect(await server.command('EXISTS', RECORD)).toBe(0);
  expect((Date.now() + Number(await server.command('PTTL', TOMBSTONE)) - due - HOUR) / 60_000).toBeCloseTo(1, 0);
});

it.each([
  ['format 3', (tick: number) => ({ tick })],
  ['version 0.6.0', (tick: number) => ({ tick, calledAt: tick, begun: [tick] })],
])('a tick in a record of %s does not run again after a removal', async (_, recordOf) => {
  const { server, fleet } = await start(1, { options: { catchUp: WEEK } });
  const due = lastTick() - 24 * HOUR;
  await server.command('SET', RECORD, `5 ${JSON.stringify(recordOf(due))}`, 'PX', WEEK);

  const { locks } = fleet.replicas[0]!;
  await locks.internals.jobs.records.remove(NAME);
  const outcome = await locks.runOnce(NAME, { due: new Date(due), catchUp: WEEK }, () => 1);
  expect(outcome).toEqual({ ran: false, reason: 'elsewhere' });
});

it.each([
  ['this version is repeated', true, { endsInTrace: true }, true],
  ['version 0.7.0 is not repeated, because it may have finished', true, {}, false],
  ['version 0.6.0 is not repeated either', false, {}, false],
])('after a removal, an unfinished run of %s', async (_, hasKeepUntil, fields, ran) => {
  const { server, fleet } = await start(1);
  const due = lastTick() - HOUR;
  const run = { due, startedAt: due, state: 'running', attempt: 1, owner: 'host:1:a#1' };
  const progress = { runId: `${run.owner}@${due}`, attempt: 1, crashes: 0, ...fields };
  const keepUntil = hasKeepUntil ? due + WEEK : undefined;
  const record = { tick: due, calledAt: due, begun: [due], run, runFormat: 4, progress, keepUntil };
  await server.command('SET', RECORD, `5 ${JSON.stringify(record)}`, 'PX', WEEK);

  const { locks } = fleet.replicas[0]!;
  await locks.internals.jobs.records.remove(NAME);
  const options = { due: new Date(due), catchUp: WEEK, onInterrupted: 'repeat' } as const;
  expect(await locks.runOnce(NAME, options, () => 1)).toMatchObject({ ran });
  expect(await locks.runOnce(NAME, options, () => 1)).toMatchObject({ ran: false });
  expect(await server.command('EXISTS', RECORD)).toBe(0);
  expect(await server.command('PTTL', TOMBSTONE)).toBeGreaterThan(WEEK - 2 * HOUR);
});

it.each([
  ['one date', 'before'],
  ['one date', 'during'],
  ['a pattern', 'before'],
  ['a pattern', 'during'],
])('a job for %s has still succeeded when Redis is back with its record from %s the run', async (schedule, moment) => {
  const { server, fleet } = await start(1);
  const { locks } = fleet.replicas[0]!;
  const key = RECORD.replaceAll(NAME, 'mail');
  const due = new Date(lastTick() - HOUR);
  const daily = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  const cronJob = CronJob.from({ cronTime: schedule === 'one date' ? due : daily, timeZone: 'UTC', onTick: () => {} });
  const hasSucceeded = async () => (await locks.lastRun('mail'))?.state === 'succeeded';

  let saved = `1 ${JSON.stringify({ next: due.getTime() })}`;
  await server.command('SET', key, saved, 'PX', WEEK);
  locks.addJob('mail', cronJob, { catchUp: 6 * HOUR, onInterrupted: 'repeat' }, async () => {
    if (moment === 'during') saved = String(await server.command('GET', key));
  });
  await eventually(hasSucceeded);
  const before = await locks.internals.jobs.records.describe('mail');

  await server.command('SET', key, saved, 'PX', WEEK);
  await server.command('CLIENT', 'KILL', 'TYPE', 'normal');
  await eventually(hasSucceeded);
  expect(await locks.internals.jobs.records.describe('mail')).toEqual(before);
});

it('a run that has finished after a removal is not repeated if its new record is deleted', async () => {
  const { server, fleet } = await start(1);
  const { locks } = fleet.replicas[0]!;
  const { records } = locks.internals.jobs;
  const options = { due: new Date(lastTick() - HOUR), catchUp: WEEK, onInterrupted: 'repeat' } as const;

  await locks.runOnce(NAME, options, async () => {
    await records.remove(NAME);
    // A replica that adds the job again sets the next fire time.
    await records.tryReplace(NAME, { ...(await records.read(NAME)).record, next: Date.now() + HOUR });
  });
  expect(await server.command('DEL', RECORD)).toBe(1);

  expect(await locks.runOnce(NAME, options, () => 1)).toMatchObject({ ran: false });
  expect(await server.command('PTTL', TOMBSTONE)).toBeGreaterThan(0);
});

it('a job is removed from a server whose memory is full, and leaves its tombstone', async () => {
  const { server, fleet } = await start(1, { options: { catchUp: HOUR } });
  await fleet.fire(lastTick());
  await server.command('CONFIG', 'SET', 'maxmemory', '1');

  expect(await fleet.replicas[0]!.locks.internals.jobs.records.remove(NAME)).toBe(true);
  expect(await server.command('EXISTS', TOMBSTONE)).toBe(1);
});

it('a first deploy runs nothing, and a changed pattern neither catches up on a tick nor reports one', async () => {
  const hourAt = (offset: number): string => `0 ${new Date(Date.now() + offset * HOUR).getUTCHours()} * * *`;
  const options = { catchUp: 24 * HOUR };
  const { server, fleet } = await start(1, { schedule: Cron(hourAt(-2), { timeZone: 'UTC' }), options });
  const firstRecord = await eventually(() => server.command('GET', RECORD));

  await fleet.add({ schedule: Cron(hourAt(-4), { timeZone: 'UTC' }) });
  await eventually(async () => (await server.command('GET', RECORD)) !== firstRecord);
  expect([fleet.events, fleet.warnings]).toEqual([[], []]);
});

it('a run whose process has died is interrupted, and the next tick reports that once', async () => {
  const { server, fleet } = await start(2);
  const due = lastTick();
  const run = { due, startedAt: due, state: 'running', attempt: 1, owner: 'host:1:a#1' };
  await server.command('SET', RECORD, `5 ${JSON.stringify({ tick: due, next: due + 1_000, run })}`);

  expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toEqual({ ...run, state: 'interrupted' });
  for (const tick of [1, 2]) await fleet.fire(due + tick * 1_000);
  expect(fleet.warnings).toEqual([expect.stringMatching(/"export".* on host:1 was interrupted/u)]);
});

it('the end of a run keeps what was recorded after Redis has lost its data', async () => {
  const { server, fleet } = await start(2);
  const [first, second] = fleet.replicas.map(({ locks }) => locks);
  const [earlier, later] = [new Date(Date.now() - 2 * HOUR), new Date(Date.now() - HOUR)];
  const [started, finish] = [deferred(), deferred()];
  const running = first!.runOnce('mail', { due: earlier, catchUp: WEEK }, () => {
    started.resolve();
    return finish.promise;
  });
  await started.promise;

  await server.command('FLUSHALL');
  expect(await second!.runOnce('mail', { due: later }, () => 1)).toEqual({ ran: false, reason: 'late' });
  finish.resolve();
  await running;

  const again = await second!.runOnce('mail', { due: later, catchUp: WEEK }, () => 1);
  expect(again).toEqual({ ran: false, reason: 'elsewhere' });
  expect(await second!.lastRun('mail')).toMatchObject({ due: earlier.getTime(), state: 'succeeded' });
});

it('a replica whose clock jumps ahead leaves the tick to the others', async () => {
  const { fleet } = await start(2);
  const [wrong, right] = fleet.replicas.map(({ locks }) => locks);
  const due = new Date();

  const clock = jest.spyOn(Date, 'now').mockImplementation(() => new Date().getTime() + 2 * HOUR);
  cleanUp(() => clock.mockRestore());
  expect(await wrong!.runOnce('mail', { due }, () => 1)).toEqual({ ran: false, reason: 'clock' });
  clock.mockRestore();

  expect(await right!.runOnce('mail', { due }, () => 1)).toEqual({ ran: true, result: 1 });
});

it('the next tick reports ticks that no replica has run', async () => {
  // These ticks are older than the server, so the default `catchUp` would not run them.
  const { fleet } = await start(1, { options: { catchUp: HOUR } });
  const due = lastTick();
  for (const tick of [-5, -4, 0]) await fleet.fire(due + tick * 1_000);

  expect(fleet.outcomes).toEqual(['missed: down', 'succeeded', 'succeeded', 'succeeded']);
  expect(fleet.events.find(({ outcome }) => outcome === 'missed')?.due).toBe(due - 3_000);
});

it.each(['', 'text', '7 {', '7 null', '7 {"tick":1e99,"run":{"state":1}}', '9000000000000000 {}'])(
  'a job runs if its record is %j',
  async (stored) => {
    const { server, fleet } = await start(1, { options: { catchUp: HOUR } });
    await server.command('SET', RECORD, stored);

    expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toBeNull();
    await fleet.fire(lastTick());
    expect(await fleet.replicas[0]!.locks.lastRun(NAME)).toMatchObject({ state: 'succeeded' });
  },
);

it('a job does not run if its record cannot be read, with one warning', async () => {
  const { server, fleet } = await start(2, { options: { backendWait: 0, catchUp: 0 } });
  await server.command('HSET', RECORD, 'a', 'b');
  const due = lastTick();
  for (const tick of [0, 1]) await fleet.replicas[0]!.fire(due + tick * 1_000);

  expect(fleet.outcomes).toEqual(['missed: backend', 'missed: backend']);
  expect(fleet.warnings).toEqual([expect.stringMatching(/"export" has missed its tick.*WRONGTYPE/u)]);
});

it('a job with catchUp runs once if the replies to the first write of its record are lost', async () => {
  const { proxy, fleet } = await start(1, { options: { catchUp: HOUR } });
  const { locks } = fleet.replicas[0]!;
  await locks.runOnce('loads the scripts', { due: new Date() }, () => 1);

  // The connection resends a command once by itself, so two replies have to be lost.
  proxy.loseReplies(2, '"state":"running"');
  const result = await locks.runOnce(NAME, { due: new Date(), catchUp: HOUR }, () => 1);
  expect(result).toEqual({ ran: true, result: 1 });
  expect(fleet.warnings).toEqual([]);
});

it.each<[string, FleetInit['options']]>([
  ["is not repeated with 'repeat'", { catchUp: HOUR, onInterrupted: 'repeat' }],
  ['is recorded by default', {}],
])('a run that ends during a short outage %s', async (_, options) => {
  const { proxy, fleet } = await start(2, { options });
  let refused = 0;
  fleet.work = () => proxy.refuse('ERR unavailable', shaOf(WRITE_RECORD));
  proxy.onCommand('"state":"succeeded"', () => {
    refused += 1;
    if (refused === 3) proxy.refuse(undefined);
  });
  await fleet.fire(lastTick());

  expect(refused).toBe(3);
  expect(fleet.outcomes).toEqual(['skipped: elsewhere', 'succeeded']);
});

it('a standby runs a tick whose claimant has died before starting the run', async () => {
  const { server, fleet } = await start(2, { options: { catchUp: HOUR } });
  const due = lastTick();
  await server.command('SET', `lock:${NAME}@${new Date(due).toISOString()}`, `host:1:a#1 tick ${due}`, 'PX', 60_000);
  await fleet.fire(due);

  expect(fleet.outcomes).toEqual(['skipped: elsewhere', 'succeeded']);
});

it('a thousand jobs need about as many commands for each tick as one', async () => {
  const server = await startRedis();
  const { locks } = await new Fleet(modulesOn(server.url)).add({ module: { commandTimeout: HOUR } });
  // However slow the machine is, no tick becomes late, and no lease is due for a renewal.
  const limits = { ttl: HOUR, minHold: HOUR, backendWait: HOUR };
  const commandsPerJob = async (count: number): Promise<number> => {
    const [before, due] = [await scriptCalls(server), new Date()];
    const names = Array.from({ length: count }, (_, index) => `report:${count}:${index}`);
    const results = await Promise.all(names.map((name) => locks.runOnce(name, { due, ...limits }, () => name)));

    expect(results).toEqual(names.map((result) => ({ ran: true, result })));
    return ((await scriptCalls(server)) - before) / count;
  };
  await commandsPerJob(2);

  const one = await commandsPerJob(1);
  // A process renews all leases when it first holds a lock for long. A job has two locks, so that adds two commands.
  expect(await commandsPerJob(1_000)).toBeLessThan(one + 3);
});
