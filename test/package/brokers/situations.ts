// Each function starts a scene, and takes one message through a situation. The caller asserts the outcome.
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { startRedisProcess } from '../../../tools/redis-server/redis-process.js';
import { eventually } from '../../support/eventually.js';
import { startRelay } from './relay.js';
import { startScene, type Scene, type Setup } from './scene.js';
import { SESSION_TIMEOUT_MS, WIRINGS } from './wirings.js';

const SHORT_WAIT_MS = 1_000;

/** For the situation 'in a burst': the controller that replaces the usual one, and the routes in sending order. */
const BURSTS: Partial<Record<Setup['controller'], Required<Pick<Setup, 'controller' | 'routes'>>>> = {
  Events: { controller: 'BurstOfEvents', routes: ['scoped', 'function', 'argument', 'provider', 'data'] },
  Messages: { controller: 'BurstOfMessages', routes: ['function', 'argument', 'provider', 'data'] },
  GrpcCalls: { controller: 'BurstOfGrpcCalls', routes: ['function', 'data'] },
};

export const SITUATIONS = {
  async released(test, setup) {
    const scene = await startScene(test, setup);
    await scene.publishWaiter();
    await scene.release();
    return scene;
  },

  async 'stays taken'(test, setup) {
    const scene = await startScene(test, { ...setup, wait: SHORT_WAIT_MS });
    await scene.publish();
    return scene;
  },

  async 'Redis down'(test, setup) {
    const redis = await startRedisProcess();
    const scene = await startScene(test, { ...setup, wait: SHORT_WAIT_MS, redisUrl: redis.url });
    await redis.stop('SIGKILL');
    await scene.publish();
    return scene;
  },

  async 'shutdown, released'(test, setup) {
    const scene = await startScene(test, setup);
    const { app } = scene;
    await scene.publishWaiter();
    const released = eventually(() => app.hasEnded || app.count('1 s of shutdown')).then(scene.release);
    await Promise.all([app.shutDown(), released]);
    return scene;
  },

  async 'shutdown, stays taken'(test, setup) {
    // kafkajs finishes its current message before it stops, so `wait` has to limit the handler, not `shutdownGrace`.
    const limit = setup.transport === 'Kafka' ? { wait: 5_000 } : { shutdownGrace: 1_000 };
    const scene = await startScene(test, { ...setup, ...limit });
    await scene.publishWaiter();
    await scene.app.shutDown();
    return scene;
  },

  async 'in a burst'(test, setup) {
    const burst = BURSTS[setup.controller]!;
    const scene = await startScene(test, { ...setup, ...burst });
    await scene.release();
    const first = scene.publish();
    await scene.app.until('delivery');
    await Promise.all([first, ...burst.routes.map(scene.publishTo)]);
    return scene;
  },

  async 'shutdown while it runs'(test, setup) {
    const scene = await startScene(test, setup);
    await scene.release();
    await scene.publish();
    await scene.app.until('run');
    await scene.app.shutDown();
    return scene;
  },

  async 'no value for the key'(test, setup) {
    const scene = await startScene(test, setup);
    await scene.publish({});
    return scene;
  },

  async 'released after a refusal'(test, setup) {
    const scene = await startScene(test, { ...setup, wait: SHORT_WAIT_MS });
    await scene.publish();
    await scene.app.until('delivery', 2);
    await scene.release();
    return scene;
  },

  async 'sender disconnects'(test, setup) {
    const scene = await startScene(test, setup);
    await scene.publishWaiter();
    await scene.sender.client.close();
    return scene;
  },

  async 'released after sessionTimeout'(test, setup) {
    const scene = await startScene(test, setup);
    await scene.publishWaiter();
    // The broker looks for silent members once a second.
    await sleep(SESSION_TIMEOUT_MS + 2_000);
    await scene.release();
    return scene;
  },

  async 'released after the channel is lost'(test, setup) {
    const relay = await startRelay(await WIRINGS.RabbitMQ.port());
    const scene = await startScene(test, { ...setup, serverOptions: { urls: [`amqp://127.0.0.1:${relay.port}`] } });
    await scene.publishWaiter();
    relay.cut();
    await scene.app.until('channel closed');
    await scene.release();
    return scene;
  },
} satisfies Record<string, (test: TestContext, setup: Setup) => Promise<Scene>>;
