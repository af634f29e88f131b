import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import type { TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { NestFactory } from '@nestjs/core';
import type { MicroserviceOptions } from '@nestjs/microservices';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../support/timeouts.mjs';
import { AppProcess } from './app-process.js';
import type { Settings } from './app/protocol.js';
import type { Order } from './app/work.js';
import { Sender } from './sender.js';
import { WIRINGS, type TransportName, type Wiring } from './wirings.js';

/** What has become of a message when the app has ended. */
export interface Outcome {
  /** How often the message reached the handler's guards. Default: 1. The other numbers default to 0. */
  readonly deliveries?: number;
  readonly runs?: number;
  readonly outOfOrder?: number;
  /** How many deliveries the log reports at each level, with the name of the handler. */
  readonly errors?: number;
  readonly warnings?: number;
  /** What the sender got. */
  readonly reply?: string;
  /** 1 if the broker keeps the message for the next consumer. */
  readonly kept?: number;
}

/** If the broker keeps retrying, the outcome depends on how many deliveries it had time for. */
export type Expected = Outcome | ((deliveries: number) => Outcome);

export interface Setup extends Partial<Omit<Settings, 'server' | 'pattern' | 'acknowledges'>> {
  readonly transport: TransportName;
  readonly verb: 'emit' | 'send';
  readonly controller: Settings['controller'];
  /** The suffixes of the extra patterns that a test uses to send several messages at once. */
  readonly routes?: readonly string[];
  /** Options of the transport that only the app has. */
  readonly serverOptions?: object;
}

const REDIS_URL = process.env.REDIS_URL!;
const DEFAULT_SETTINGS = { redisUrl: REDIS_URL, wait: HANG_TIMEOUT_MS, shutdownGrace: HANG_TIMEOUT_MS };
const DEFAULT_OUTCOME = { deliveries: 1, runs: 0, outOfOrder: 0, errors: 0, warnings: 0, reply: undefined, kept: 0 };

const holderModule = RedisLockModule.forRoot({ ...LONG_TIMEOUTS, connection: REDIS_URL, shutdownGrace: 0 });
export const holder = await NestFactory.createApplicationContext(holderModule, { logger: false });
const locks = holder.get(RedisLockService);

const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0);

export type Scene = Awaited<ReturnType<typeof startScene>>;

/** Starts an app and a sender for one case. This process holds the lock that the handler needs. */
export async function startScene(test: TestContext, setup: Setup) {
  const id = randomUUID();
  const lock = await locks.acquire(`order:${id}`);
  const wiring: Wiring = WIRINGS[setup.transport];
  const port = await wiring.port();
  const shared = wiring.options(port, id);
  const server = { ...shared, options: { ...shared.options, ...setup.serverOptions } } as MicroserviceOptions;
  const acknowledges = setup.transport === 'RabbitMQ, noAck: false';

  const app = new AppProcess({ ...DEFAULT_SETTINGS, ...setup, server, pattern: id, acknowledges });
  const sender = new Sender(shared, setup.verb, id, setup.routes);
  let hasPassed = false;
  test.after(async () => {
    if (!hasPassed) test.diagnostic(app.output);
    app.kill();
    await sender.client.close();
  });

  await app.until('ready');

  const observe = (kept: number) => ({
    deliveries: app.count('delivery'),
    runs: app.count('run'),
    outOfOrder: app.outOfOrder,
    errors: sum(app.logged('error')),
    warnings: sum(app.logged('warn')),
    reply: sender.reply,
    kept,
  });

  return {
    app,
    sender,
    release: () => lock.release(),
    publish: (order: Order = { id }) => sender.publish(order),
    publishTo: (route: string) => sender.publish({ id, route }),

    /** Publishes a message, and resolves when it waits for the lock. */
    async publishWaiter() {
      await sender.publish({ id });
      await eventually(async () => (await locks.inspect(lock.key))?.waitingProcesses === 1);
    },

    /** Waits for the outcome, but only asserts it after the app has ended, when no further run can follow. */
    async expect(expected: Expected) {
      const wanted = () => ({
        ...DEFAULT_OUTCOME,
        ...(typeof expected === 'function' ? expected(app.count('delivery')) : expected),
      });
      // Do not throw on a timeout here, because the assertion below shows how the outcome differs.
      const isInTime = await eventually(() => isDeepStrictEqual(observe(wanted().kept), wanted())).catch(() => false);
      await app.shutDown();

      assert.deepEqual(observe((await wiring.kept?.(port, id)) ?? 0), wanted());
      assert.ok(isInTime, 'The outcome only came with the shutdown.');
      hasPassed = true;
    },
  };
}
