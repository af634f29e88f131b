import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { expect, it } from '@jest/globals';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { startContext } from '../../support/nest-context.js';
import { WARM_UP } from '../../support/timeouts.mjs';
import { BACKENDS } from '../../support/backends.js';
import { startRedis } from '../../support/redis-server.js';

/** The lease outlasts the test, so a key that is not released would still be there. */
const TERMS = { ttl: 600_000, release: 'sent' } as const;
const CYCLES = 50;

it.each([
  ['alone', 1],
  ['among others', 20],
])("with release: 'sent', the release is on the wire before its caller continues: %s", async (_, callers) => {
  const server = await startRedis();
  /** The first connection of the module, which is for its commands. */
  let own: Socket | undefined;
  const note = (message: unknown): void => void (own ??= (message as { readonly socket: Socket }).socket);
  subscribe('net.client.socket', note);
  const { locks } = await startContext({ lock: { connection: server.url, defaults: { ...WARM_UP, ...TERMS } } });
  await locks.withLock('warm', { release: 'confirmed' }, () => undefined);
  unsubscribe('net.client.socket', note);
  const bytes = (): number => own?.bytesWritten ?? NaN;
  let acquired = Infinity;
  const works = Array.from({ length: callers }, (_item, index) =>
    locks
      .withLock(`k${index}`, () => void (acquired = bytes()))
      // Runs right after the caller continues, before other callers send anything.
      .then(() => new Promise<void>((resolve) => void process.nextTick(resolve)))
      .then(() => expect(bytes()).toBeGreaterThan(acquired)),
  );
  await Promise.all(works);
});

it.each(Object.entries(BACKENDS))(
  "with release: 'sent', the next call of the process finds the lock free on %s, also a lock on several keys",
  async (_, open) => {
    const lock = { connection: await open(), defaults: { ...WARM_UP, ...TERMS } } as RedisLockModuleOptions;
    const { locks, log } = await startContext({ lock });
    await locks.withLock('a', () => undefined);
    const warnings = log.at('warn').length;
    const tokens: number[] = [];
    for (let cycle = 0; cycle < CYCLES; cycle += 1) {
      const key = cycle % 2 === 0 ? 'a' : ['{a}:1', '{a}:2'];
      tokens.push(await locks.withLock(key, { wait: 0, minHold: 0 }, (lock) => lock.fencingToken));
    }
    const ofKey = [0, 1].map((parity) => tokens.filter((_, index) => index % 2 === parity));
    for (const list of ofKey) expect(list).toEqual([...new Set(list)].sort((one, other) => one - other));
    for (const key of ['a', '{a}:1', '{a}:2']) expect(await locks.inspect(key)).toBeNull();
    expect(log.at('warn')).toHaveLength(warnings);
  },
);
