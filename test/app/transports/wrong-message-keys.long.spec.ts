import { describe, expect, it } from '@jest/globals';
import { lockKey, WithLock, type LockKey } from 'nestjs-redis-lock';
import { startHybridApp } from '../../support/hybrid-app.js';

const TRANSPORTS = ['graphql', 'grpc', 'microservice', 'socket'] as const;

/** What a client gets for a bug in the app. */
const BUG = /Internal server error|"status":13/u;

describe.each([
  { platform: 'Express', driver: 'Apollo' },
  { platform: 'Fastify', driver: 'Mercurius' },
] as const)('a message whose key cannot be made, on $platform with $driver', (kind) => {
  it.each<[what: string, key: LockKey, isBug: boolean]>([
    ['a value of the app', () => lockKey`order:${undefined as unknown as string}`, true],
    ['an argument that the method does not have', '{7}', true],
    ['nothing', () => undefined as unknown as string, true],
    ['a field that the client left out', ({ data }) => lockKey`order:${data.customer?.id}`, false],
  ])('the response says whether the app or the client is at fault if the key needs %s', async (...[, key, isBug]) => {
    const decorator = WithLock(key) as MethodDecorator;
    const hybrid = await startHybridApp({ ...kind, run: async (text) => text, decorator });
    for (const transport of TRANSPORTS) {
      const response = JSON.stringify(await hybrid.call[transport]('text').response.catch((error: unknown) => error));
      expect([transport, response]).toEqual([transport, expect.stringContaining('LOCK_KEY')]);
      // A GraphQL client cannot send an argument that the schema lacks, so there a missing field is the app's fault.
      expect([transport, BUG.test(response)]).toEqual([transport, isBug || transport === 'graphql']);
    }
    expect(hybrid.log.at('error')).toHaveLength(isBug ? TRANSPORTS.length : 1);
  });
});
