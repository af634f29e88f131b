import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  applyDecorators,
  Controller,
  Injectable,
  UseInterceptors,
  type CallHandler,
  type ExecutionContext,
  type OnApplicationShutdown,
} from '@nestjs/common';
import { ModulesContainer, NestFactory } from '@nestjs/core';
import { ClientProxyFactory, EventPattern, Transport } from '@nestjs/microservices';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { AppLifecycle } from '../../../lib/nest/framework/patches/app-lifecycle.js';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { startHybridApp, type HybridApp, type HybridOptions } from '../../support/hybrid-app.js';
import { SOCKET_PLATFORMS } from '../../support/transport-sockets.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { watch } from '../../support/watch.js';

const stage = { work: new Checkpoint(), seen: [] as string[] };

const options: Pick<HybridOptions, 'run' | 'decorator'> = {
  run: async (text) => {
    stage.seen.push(text);
    await stage.work.pass();
    return 'done';
  },
  decorator: WithLock('order', { wait: 20_000 }) as MethodDecorator,
};

let hybrid: HybridApp;

afterEach(() => {
  Object.assign(stage, { work: new Checkpoint(), seen: [] });
});

/** Apollo runs on both platforms, because its context has the response on Express, but only the socket on Fastify. */
describe.each([
  { platform: 'Express', driver: 'Apollo' },
  { platform: 'Fastify', driver: 'Apollo' },
  { platform: 'Fastify', driver: 'Mercurius' },
] as const)('a client that disconnects, on $platform with $driver', (kind) => {
  beforeAll(async () => {
    hybrid = await startHybridApp({ ...kind, ...options });
  });

  const TRANSPORTS = ['http', 'graphql', 'grpc', 'microservice', 'socket'] as const;

  it.each(TRANSPORTS)('leaves the queue, and other clients stay in it (%s)', async (transport) => {
    const lock = await hybrid.locks.acquire('order');
    const gone = hybrid.call[transport]('gone');
    watch(gone.response);
    await untilWaiting(hybrid.locks, 'order');
    const patient = hybrid.call[transport]('patient');
    await untilWaiting(hybrid.locks, 'order', 2);
    gone.leave();
    await untilWaiting(hybrid.locks, 'order');
    stage.work.open();
    await lock.release();
    await patient.response;
    expect(stage.seen).toEqual(['patient']);
  });

  it.each(TRANSPORTS)('does not release the lock of its running handler (%s)', async (transport) => {
    const gone = hybrid.call[transport]('gone');
    watch(gone.response);
    await stage.work.arrived();
    gone.leave();
    const patient = hybrid.call[transport]('patient');
    await untilWaiting(hybrid.locks, 'order');
    expect(stage.seen).toEqual(['gone']);
    stage.work.open();
    await patient.response;
    expect(stage.work.mostInside).toBe(1);
  });
});

describe.each(['Express', 'Fastify'] as const)('a client that hangs up before Redis has replied, on %s', (platform) => {
  const TRANSPORTS = ['http', 'graphql', 'grpc', 'microservice', 'socket'] as const;
  const KEYS = [
    ['before the pipes', WithLock('order')],
    ['after the pipes', WithLock(({ args }) => `order:${args.length}`)],
    [
      'by two decorators',
      applyDecorators(
        WithLock('order'),
        WithLock(({ args }) => `item:${args.length}`),
      ),
    ],
  ] as const;

  it.each(KEYS)('still has its handler run on a free key that is locked %s', async (_, decorator) => {
    const proxy = await startFaultProxy(Number(new URL(process.env.TEST_REDIS_URL ?? '').port));
    const setup = { ...options, decorator, connection: proxy.url };
    hybrid = await startHybridApp({ platform, driver: 'Apollo', ...setup });
    stage.work.open();
    await hybrid.call.http('connected').response;
    // The disconnect takes a few milliseconds, so it is seen well before the reply.
    proxy.delay(100);

    for (const transport of TRANSPORTS) {
      await eventually(async () => (await heldKeys()).length === 0);
      const asked = new Promise((resolve) => proxy.onCommand('order', resolve));
      const gone = hybrid.call[transport](transport);
      watch(gone.response);
      await asked;
      gone.leave();
      await eventually(() => stage.seen.includes(transport));
    }
    await eventually(async () => (await heldKeys()).length === 0);
  });

  it.each([
    ['grpc', 2, 'cancelled'],
    ['socket', 0, platform === 'Express' ? 'disconnect' : 'close'],
  ] as const)('ends a handler that waits for that disconnect (%s)', async (transport, position, event) => {
    const proxy = await startFaultProxy(Number(new URL(process.env.TEST_REDIS_URL ?? '').port));
    const untilClientLeaves = UseInterceptors({
      async intercept(context: ExecutionContext, next: CallHandler) {
        const [, reason] = await once(context.getArgByIndex(position), event);
        // `ws` itself reads the reason, for `addEventListener()`.
        if (event === 'close') reason.toString();
        stage.seen.push(event);
        return next.handle();
      },
    });
    const decorator = applyDecorators(WithLock('order'), untilClientLeaves);
    hybrid = await startHybridApp({ platform, driver: 'none', ...options, decorator, connection: proxy.url });
    stage.work.open();
    await hybrid.locks.withLock('connected', () => undefined);
    proxy.delay(100);

    const asked = new Promise((resolve) => proxy.onCommand('order', resolve));
    const gone = hybrid.call[transport](transport);
    watch(gone.response);
    await asked;
    gone.leave();
    await eventually(async () => stage.seen.includes(event) && (await heldKeys()).length === 0);
  });

  async function heldKeys(): Promise<string[]> {
    const keys = [];
    for await (const { key } of hybrid.locks.list()) keys.push(key);
    return keys;
  }
});

it('a shutdown refuses the waiting request of a microservice, before its transport closes', async () => {
  hybrid = await startHybridApp({ platform: 'Express', driver: 'none', ...options });
  // The response may be lost, because Nest closes the connections of a microservice while handlers still run.
  watch(hybrid.call.microservice('running').response);
  await stage.work.arrived();
  const waiting = hybrid.call.microservice('waiting').response;
  await untilWaiting(hybrid.locks, 'order');
  const closed = watch(hybrid.app.close());
  expect(await waiting.catch((error: unknown) => error)).toMatchObject({ code: 'LOCK_CLOSED' });
  expect([closed.state, stage.work.inside]).toEqual(['pending', 1]);
  stage.work.open();
  await eventually(() => closed.state === 'fulfilled');
  expect(stage.seen).toEqual(['running']);
});

/** Apollo has its own cases, because it closes the HTTP server before Nest closes anything else. */
it.each([
  { platform: 'Express', driver: 'none', transport: 'socket' },
  { platform: 'Fastify', driver: 'none', transport: 'socket' },
  { platform: 'Express', driver: 'Apollo', transport: 'http' },
  { platform: 'Express', driver: 'Apollo', transport: 'graphql' },
  { platform: 'Fastify', driver: 'Apollo', transport: 'http' },
  { platform: 'Fastify', driver: 'Mercurius', transport: 'graphql' },
] as const)(
  'a shutdown responds to a running call and to a waiting one ($transport on $platform, GraphQL: $driver)',
  async ({ platform, driver, transport }) => {
    hybrid = await startHybridApp({ platform, driver, ...options });
    const running = hybrid.call[transport]('running').response;
    await stage.work.arrived();
    const waiting = hybrid.call[transport]('waiting').response;
    await untilWaiting(hybrid.locks, 'order');
    const closed = hybrid.app.close();
    // A faulty shutdown would refuse the waiting call by now, as it does for a microservice.
    await sleep(500);
    stage.work.open();
    for (const response of [running, waiting]) expect(JSON.stringify(await response)).toContain('done');
    await closed;
    expect(stage.seen).toEqual(['running', 'waiting']);
  },
);

it('a shutdown replies to a gateway message that arrives while it waits, and refuses later ones', async () => {
  hybrid = await startHybridApp({ platform: 'Express', driver: 'none', ...options });
  const client = await SOCKET_PLATFORMS[0]!.connect(await hybrid.app.getUrl());
  client.send('run', 'first');
  await stage.work.arrived();
  const closed = hybrid.app.close();
  // The shutdown notes its callers within a few ticks, and nothing shows when.
  await sleep(200);
  client.send('run', 'late');
  await untilWaiting(hybrid.locks, 'order');
  stage.work.letOne();
  await stage.work.arrived(2);
  // A faulty shutdown would close the socket by now.
  await sleep(500);
  stage.work.open();
  await eventually(() => AppLifecycle.of(hybrid.app.get(ModulesContainer)).isClosingSockets);
  client.send('run', 'too late');

  await closed;
  expect(client.events.slice(0, 2)).toMatchObject([{ event: 'done' }, { event: 'done' }]);
  expect(stage.seen).toEqual(['first', 'late']);
});

@Injectable()
class Database implements OnApplicationShutdown {
  isOpen = true;

  onApplicationShutdown(): void {
    this.isOpen = false;
  }
}

@Controller()
class EventController {
  constructor(private readonly database: Database) {}

  @EventPattern('paid')
  @WithLock('order')
  async paid(_event: number): Promise<void> {
    await stage.work.pass();
    stage.seen.push(this.database.isOpen ? 'written' : 'lost');
  }
}

it('a shutdown lets events finish before databases close, including one that waits for its lock', async () => {
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const imports = [RedisLockModule.forRoot({ connection: 'memory:' })];
  const root = { module: class RootModule {}, imports, providers: [Database], controllers: [EventController] };
  const app = await NestFactory.createMicroservice(root, { ...tcp, logger: false });
  await app.listen();
  const client = ClientProxyFactory.create(tcp);
  for (const event of [1, 2]) await lastValueFrom(client.emit('paid', event), { defaultValue: undefined });
  await stage.work.arrived();
  await untilWaiting(app.get(RedisLockService), 'order');
  const closed = app.close();
  // The shutdown now waits for the first event. A faulty one would close the database before the second event ends.
  await sleep(50);
  stage.work.letOne();
  await stage.work.arrived(2);
  await sleep(50);
  stage.work.open();
  await closed;
  client.close();
  expect(stage.seen).toEqual(['written', 'written']);
});
