import { inspect } from 'node:util';
import { expect, it } from '@jest/globals';
import { Cluster, Redis } from 'ioredis';
import type { Connection } from 'nestjs-redis-lock';
import { startBareCluster } from '../../support/bare-cluster.js';
import { eventually } from '../../support/eventually.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { useAppClient } from '../../support/use-app-client.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { rejection, watch } from '../../support/watch.js';

const USER = 'locks';
const TIMEOUT_MS = 20_000;

it('if the user of an app is removed while the app runs, holders are notified, callers learn the reason, and locks work again afterwards', async () => {
  const server = await startRedis();
  await grant(server, LEAST_ACL.server);
  const options = { retryStrategy: () => 50, disconnectTimeout: 100, enableReadyCheck: false };
  const connection = useAppClient(new Redis(urlFor(server), options));
  const { locks, log } = await startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  const lock = await locks.acquire('held', { ttl: 1_000 });
  const waiter = watch(locks.acquire('held', { wait: Infinity, backendWait: 500 }));
  await eventually(async () => (await locks.inspect('held'))?.waitingProcesses === 1 || waiter.state === 'pending');
  await server.command('ACL', 'DELUSER', USER);
  await server.command('CLIENT', 'KILL', 'TYPE', 'normal');
  await eventually(() => lock.signal.aborted, TIMEOUT_MS);
  expect(lock.signal.reason).toMatchObject({ code: 'LOCK_LOST' });
  const error = await eventually(async () => {
    const refusal = await rejection(locks.acquire('free', { backendWait: 100 }));
    return refusal.message.includes('WRONGPASS') && refusal;
  }, TIMEOUT_MS);
  expect(error).toMatchObject({ code: 'LOCK_BACKEND', cause: { message: expect.stringContaining('WRONGPASS') } });
  await eventually(() => waiter.state === 'rejected', TIMEOUT_MS);
  expect(waiter.error).toMatchObject({ code: 'LOCK_BACKEND' });
  expect(inspect([error, waiter.error, log.at('warn', 'error')], { depth: 9, showHidden: true })).not.toContain(
    PASSWORD,
  );
  await grant(server, LEAST_ACL.server);
  await eventually(() => locks.withLock('free', { backendWait: 100 }, () => true), TIMEOUT_MS);
  await lock.release();
});

it('on a Cluster, messages arrive as soon as the user may subscribe', async () => {
  const server = await startBareCluster();
  await grant(server, [...LEAST_ACL.cluster, '-subscribe']);
  const options = { redisOptions: { username: USER, password: PASSWORD } };
  const connection = { cluster: [{ host: '127.0.0.1', port: server.port }], options };
  const { locks, log } = await startContext({ lock: { connection, keyPrefix: 'lock:' } });
  const lock = await locks.acquire('it');
  await eventually(() => log.at('warn').some((line) => line.includes('refuses SUBSCRIBE')));
  expect(locks.internals.engine.health.wakeUps).toBe('refused');
  await grant(server, LEAST_ACL.cluster);
  await eventually(() => locks.internals.engine.health.wakeUps === 'open', TIMEOUT_MS);
  await lock.release();
});

it('on a Cluster, each new connection uses the password that the client has by then, even if only the subscriber reconnects', async () => {
  const server = await startBareCluster();
  await grant(server, LEAST_ACL.cluster);
  const nodes = [{ host: '127.0.0.1', port: server.port }];
  const redisOptions = { username: USER, password: PASSWORD, disconnectTimeout: 100, enableReadyCheck: false };
  // The user may not run CLUSTER INFO, so with the ready check this client would reconnect again and again.
  const client: Cluster = useAppClient(new Cluster(nodes, { redisOptions, enableReadyCheck: false }));
  let password = PASSWORD;
  const renew = (node: Redis): unknown => (node.options.password = password);
  client.on('+node', renew);
  const start = (connection: Connection): Promise<NestContext> =>
    startContext({ lock: { connection, keyPrefix: 'lock:', shutdownGrace: 0 } });
  const context = await start(client);
  // This app has another user, whose password stays.
  const other = await start({ cluster: nodes });
  await isWoken(server, context, other);
  await server.command('ACL', 'SETUSER', USER, 'resetpass', '>replaced');
  password = 'replaced';
  client.nodes().forEach(renew);
  await server.command('CLIENT', 'KILL', 'TYPE', 'pubsub');
  await isWoken(server, context, other);
  await server.command('CLIENT', 'KILL', 'USER', USER);
  await isWoken(server, context, other);
});

/** Checks that the app gets a lock from the other one while it sleeps with its inbox open. */
async function isWoken(server: RedisServer, { locks }: NestContext, other: NestContext): Promise<void> {
  const lock = await other.locks.acquire('a', { ttl: 60_000, backendWait: TIMEOUT_MS });
  const next = locks.acquire('a', { ttl: 60_000, wait: 60_000, backendWait: TIMEOUT_MS });
  await eventually(async () => {
    const inboxes = (await server.command('PUBSUB', 'CHANNELS', 'lock:inbox:*')) as string[];
    // Each app has its own inbox channel, and both share a third.
    return inboxes.length === 3 && (await other.locks.inspect('a'))?.waitingProcesses === 1;
  }, TIMEOUT_MS);
  await lock.release();
  await (await next).release();
}
