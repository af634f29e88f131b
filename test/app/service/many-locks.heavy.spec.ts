import { expect, it } from '@jest/globals';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';

/** Far more than any limit in the engine, and more than a server answers within the time for one command. */
const LOCKS = 100_000;
const TERMS = { ttl: 120_000, wait: 300_000 };

it(`a process that acquires ${LOCKS} locks at once gets all of them, and leaves none behind`, async () => {
  const server = await startRedis();
  const { app, locks, log } = await startContext({ lock: { connection: server.url, keyPrefix: 'lock:' } });
  await locks.withLock('warm', () => undefined);
  let ran = 0;
  const calls = Array.from({ length: LOCKS }, (_, index) => locks.withLock(`key-${index}`, TERMS, () => (ran += 1)));
  const refused = (await Promise.allSettled(calls)).flatMap((call) =>
    call.status === 'rejected' ? [call.reason] : [],
  );
  expect([ran, refused.slice(0, 1)]).toEqual([LOCKS, []]);
  await app.close();
  expect(log.at('warn', 'error')).toEqual([]);
  // The keys with the last fencing tokens remain for a minute, but do not match this pattern.
  const left = (await server.command('KEYS', 'lock:*')) as string[];
  expect(left).toEqual([]);
});
