import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import { Controller, UseFilters, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { EventPattern, KafkaContext, KafkaRetriableException, MessagePattern, RmqContext } from '@nestjs/microservices';
import fc from 'fast-check';
import { WithLock } from 'nestjs-redis-lock';
import { catchError, of, retry } from 'rxjs';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { SEED } from '../../support/seed.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { rejection } from '../../support/watch.js';
import { InProcessServer, startConsumer } from './in-process-server.js';

const swallowing: NestInterceptor = {
  intercept: (_, next) => next.handle().pipe(catchError(() => of('swallowed'))),
};
const retrying: NestInterceptor = { intercept: (_, next) => next.handle().pipe(retry({ delay: 1 })) };

type Work = () => void;

@Controller()
class Stock {
  @EventPattern('event')
  @WithLock('item', { wait: '1m' })
  async event(work: Work): Promise<void> {
    work();
  }

  @MessagePattern('request')
  @WithLock('item', { wait: '1m' })
  async request(work: Work): Promise<void> {
    work();
  }

  @EventPattern('swallowing')
  @UseFilters({ catch: () => of('swallowed') })
  @WithLock('item', { wait: '1m' })
  @UseInterceptors(swallowing)
  async swallowing(work: Work): Promise<void> {
    work();
  }

  @EventPattern('retrying')
  @WithLock('item', { wait: '1m' })
  @UseInterceptors(retrying)
  async retrying(work: Work): Promise<void> {
    work();
  }

  @EventPattern('stacked')
  @WithLock('shelf', { wait: '1m' })
  @WithLock(({ args: [_work] }) => 'item', { wait: '1m' })
  async stacked(work: Work): Promise<void> {
    work();
  }

  @MessagePattern('nested')
  async nested(work: Work): Promise<void> {
    await this.event(work);
  }

  @EventPattern('shared')
  @WithLock('item', { wait: '1m' })
  async shared(work: Work): Promise<void> {
    work();
  }

  @EventPattern('shared')
  async beside(_work: Work): Promise<void> {}
}

async function startWaiting(pattern: string, context: object, server?: InProcessServer) {
  const consumer = await startConsumer({ controllers: [Stock] }, server);
  const lock = await consumer.locks.acquire('item');
  const work = jest.fn();
  const result = consumer.server.deliver(pattern, work, context);
  result.catch(() => undefined);

  const runsAfterRelease = async (): Promise<number> => {
    await lock.release();
    return consumer.locks.withLock('item', () => work.mock.calls.length);
  };
  return { ...consumer, lock, work, result, runsAfterRelease };
}

describe('a message of Kafka that waits for a lock', () => {
  const contextWith = (heartbeat: unknown, commitOffsets = heartbeat) =>
    new KafkaContext([{ offset: '5' }, 0, 'sold', { commitOffsets }, heartbeat, {}] as never);
  const failingWith = (fields: object) => jest.fn(() => Promise.reject(Object.assign(new Error('refused'), fields)));
  const rebalance = { type: 'REBALANCE_IN_PROGRESS' };

  it('sends one heartbeat after another', async () => {
    const heartbeat = jest.fn(async () => {});
    const { runsAfterRelease } = await startWaiting('event', contextWith(heartbeat));
    await eventually(() => heartbeat.mock.calls.length > 1);
    expect(await runsAfterRelease()).toBe(1);
  });

  it.each([
    ['request', 'REBALANCE_IN_PROGRESS'],
    ['swallowing', 'REBALANCE_IN_PROGRESS'],
    ['retrying', 'ILLEGAL_GENERATION'],
    ['shared', 'UNKNOWN_MEMBER_ID'],
  ])('is left to its next delivery if it cannot be committed (%s, %s)', async (pattern, type) => {
    const { result, runsAfterRelease, linesAbout } = await startWaiting(pattern, contextWith(failingWith({ type })));
    const error = await rejection(result);
    expect([error instanceof KafkaRetriableException, error.type]).toEqual([true, type]);
    expect(await runsAfterRelease()).toBe(0);
    expect(linesAbout(`Stock.${pattern}`)).toHaveLength(1);
  });

  it.each([
    { why: 'a rebalance', error: rebalance, commits: [{ topic: 'sold', partition: 0, offset: '5' }] },
    { why: 'a rebalance, with manual commits', error: rebalance, run: { autoCommit: false } },
    { why: 'a broken connection', error: { retriable: true } },
    { why: 'any failure, once its method has begun', error: { type: 'UNKNOWN_MEMBER_ID' }, pattern: 'nested' },
  ])('waits through $why', async ({ error, commits, run, pattern = 'event' }) => {
    const [heartbeat, commit] = [failingWith(error), jest.fn()];
    const server = Object.assign(new InProcessServer(), { options: { run } });
    const { result, runsAfterRelease } = await startWaiting(pattern, contextWith(heartbeat, commit), server);
    await eventually(() => heartbeat.mock.calls.length > 0);
    expect(commit.mock.calls[0]?.[0]).toEqual(commits);
    expect(await runsAfterRelease()).toBe(1);
    await result;
  });

  it('does not overtake its own commit, which would move the offset back', async () => {
    const reply = deferred();
    const commit = jest.fn(() => reply.promise);
    const { locks, lock, work, result } = await startWaiting('event', contextWith(failingWith(rebalance), commit));
    await eventually(() => commit.mock.calls.length > 0);
    await lock.release();
    await eventually(async () => work.mock.calls.length > 0 || (await locks.inspect('item'))?.waiting === 0);
    expect(work).not.toHaveBeenCalled();
    reply.resolve();
    await result;
    expect(work).toHaveBeenCalledTimes(1);
  });
});

describe('a message of RabbitMQ whose channel closes', () => {
  class Channel extends EventEmitter {
    ack(_message: object, _allUpTo?: boolean): void {}
    ackAll(): void {}
  }
  const message = {};
  const manual = { noAck: false };
  const idle = (): void => {};

  it.each<[string, number, object | undefined, (channel: Channel) => void]>([
    ['noAck: false', 0, manual, idle],
    ['noAck: true', 1, { noAck: true }, idle],
    ['an exclusive queue', 1, { ...manual, queueOptions: { exclusive: true } }, idle],
    ['an early ack', 1, manual, (channel) => channel.ack(message)],
    ['an ack up to a later message', 1, manual, (channel) => channel.ack({}, true)],
    ['an ack of all messages', 1, manual, (channel) => channel.ackAll()],
    ['an unknown server', 1, undefined, idle],
    ['an unknown server that has sent an ack', 0, undefined, (channel) => channel.ack({})],
  ])('with %s, runs %d times', async (_, runs, settings, meanwhile) => {
    const channel = new Channel();
    const server = Object.assign(new InProcessServer(), settings && { ...settings, channel: { _channel: channel } });
    const { locks, runsAfterRelease } = await startWaiting('event', new RmqContext([message, channel, '']), server);
    await untilWaiting(locks, 'item');
    meanwhile(channel);
    channel.emit('close');
    expect(await runsAfterRelease()).toBe(runs);
  });

  it(`never begins afterwards, and leaves no lock, whenever that happens (seed ${SEED})`, async () => {
    const { server, locks } = await startConsumer({ controllers: [Stock] });
    const patterns = fc.array(fc.constantFrom('event', 'swallowing', 'retrying', 'stacked', 'shared'), {
      minLength: 1,
    });

    const closeAfter = async (sent: string[], turns: number): Promise<void> => {
      const channel = new Channel();
      Object.assign(server, manual, { channel: { _channel: channel } });
      const work = jest.fn();
      const results = sent.map((pattern) => server.deliver(pattern, work, new RmqContext([{}, channel, pattern])));

      for (let turn = 0; turn < turns; turn += 1) await nextTurn();
      channel.emit('close');
      work.mockClear();
      await Promise.all(results);
      await locks.withLock(['item', 'shelf'], () => expect(work).not.toHaveBeenCalled());
    };
    await fc.assert(fc.asyncProperty(patterns, fc.integer({ min: 1, max: 40 }), closeAfter), { seed: SEED });
  });
});
