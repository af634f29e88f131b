// Each waiting listener keeps its event in memory. These are real processes, which die if their heap gets full.
import { totalmem } from 'node:os';
import { describe, expect, it } from '@jest/globals';
import { startRedis } from '../../../support/redis-server.js';
import { runProgram } from '../../../support/run-program.js';
import type { Outcome, Scenario } from '../programs/listeners-on-a-small-heap.js';

const MEMORY = Math.min(totalmem(), process.constrainedMemory() || Infinity);
const HEAP = '--max-old-space-size=128';

type Events = Omit<Scenario, 'connection' | 'trouble'>;

async function play(trouble: 'stuck key' | 'stopped' | 'frozen', events: Events, flags = HEAP): Promise<Outcome> {
  const redis = await startRedis();
  if (trouble === 'stopped') await redis.kill();
  if (trouble === 'frozen') redis.freeze();

  const scenario: Scenario = {
    connection: redis.url,
    trouble: trouble === 'stuck key' ? trouble : 'outage',
    ...events,
  };
  const env = { NODE_OPTIONS: flags, SCENARIO: JSON.stringify(scenario) };
  const program = runProgram('app/nest/programs/listeners-on-a-small-heap.ts', env);
  return JSON.parse(await program.printed(/^\{"ran".*\}$/mu)) as Outcome;
}

describe('a process with more events than its heap can hold', () => {
  const LARGE = { events: 3_000, eventKb: 100 };

  it.each<[string, Events, string?]>([
    ['of 1 kB', { events: 40_000, eventKb: 1, eventsPerTurn: 500 }],
    ['of 100 kB', LARGE],
    ['of 5 MB', { events: 60, eventKb: 5_000, body: 'objects' }],
    ['for a listener with a long wait', { ...LARGE, wait: '600000' }],
    ['for a listener with wait: Infinity', { ...LARGE, wait: 'Infinity' }],
    ['for a listener that skips a busy key', { ...LARGE, wait: '600000', onBusy: 'skip' }],
    ['beside much data of its own', { ...LARGE, ownMb: [60, 0] }],
    ['and a young generation that is larger than the old one', LARGE, `${HEAP} --max-semi-space-size=128`],
    ['and a limit in percent', LARGE, `--max-old-space-size-percentage=${(100 * 128 * 2 ** 20) / MEMORY}`],
  ])('%s refuses some behind a stuck key, and runs the rest', async (_, events, flags = HEAP) => {
    const { ran, refused, ...rest } = await play('stuck key', events, flags);
    expect(rest).toMatchObject({ isLogged: true, hasFreeKeyRun: true });
    expect(ran).toBeGreaterThan(events.events / 50);
    expect(ran + refused).toBe(events.events);
  });

  it.each(['stopped', 'frozen'] as const)('lives while Redis is %s', async (trouble) => {
    expect(await play(trouble, { ...LARGE, hasManyKeys: true })).toMatchObject({ ran: 0, isLogged: true });
  });

  it('also limits their Buffers', async () => {
    const { mostBuffersMb, isLogged } = await play('stuck key', {
      events: 600,
      eventKb: 1_024,
      body: 'buffer',
      containerMb: 512,
    });
    expect(mostBuffersMb).toBeLessThan(300);
    expect(isLogged).toBe(true);
  });
});

it('a burst on free keys may fill most of the heap', async () => {
  const events: Events = { events: 650, eventKb: 100, eventsPerTurn: 650, hasManyKeys: true };
  expect(await play('stuck key', events)).toMatchObject({ ran: 650, refused: 0 });
});

describe('a few waiting listeners all run in an app', () => {
  it.each<[string, Partial<Events>]>([
    ['whose own data fills most of the heap', { ownMb: [70, 0] }],
    ['whose own data grows while they wait', { ownMb: [0, 70] }],
    ['whose own Buffers outgrow the heap while they wait', { ownBuffersMb: 200 }],
    ['that also leaves much garbage', { ownMb: [60, 0], garbageMb: 2 }],
  ])('%s', async (_, app) => {
    expect(await play('stuck key', { events: 100, eventKb: 1, ...app })).toMatchObject({ ran: 100, refused: 0 });
  });

  it('that has loaded a smaller heap size into NODE_OPTIONS', async () => {
    const events: Events = { events: 100, eventKb: 1, ownMb: [0, 70], lateOptions: '--max-old-space-size=64' };
    expect(await play('stuck key', events, '--max-old-space-size=1024')).toMatchObject({ ran: 100, refused: 0 });
  });

  it('with much data and garbage on a large heap', async () => {
    const events: Events = { events: 300, eventKb: 1, ownMb: [350, 0], garbageMb: 5 };
    expect(await play('stuck key', events, '--max-old-space-size=600')).toMatchObject({ ran: 300, refused: 0 });
  });
});
