import { EventEmitter } from 'node:events';
import { describe, expect, it, jest } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { EventPattern, KafkaContext, MessagePattern, RmqContext, ServerGrpc } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { firstValueFrom, range, tap, type Observable } from 'rxjs';
import { eventually } from '../../support/eventually.js';
import { untilWaiting } from '../../support/until-waiting.js';
import { InProcessServer, startConsumer } from './in-process-server.js';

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

  @MessagePattern('stream')
  stream(work: Work): Observable<number> {
    return range(0, 10).pipe(tap(work));
  }

  @MessagePattern('nested')
  async nested(work: Work): Promise<void> {
    await this.event(work);
  }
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

describe.each(['event', 'request', 'nested'])('a message that waits for a lock (%s)', (pattern) => {
  it.each([
    ['accepts', () => Promise.resolve()],
    ['refuses', () => Promise.reject(Object.assign(new Error('refused'), { type: 'NOT_COORDINATOR_FOR_GROUP' }))],
  ])('sends heartbeats, and is handled if Kafka %s them', async (_, reply) => {
    const heartbeat = jest.fn(reply);
    const context = new KafkaContext([{ offset: '5' }, 0, 'sold', {}, heartbeat, {}] as never);
    const { result, runsAfterRelease } = await startWaiting(pattern, context);
    await Promise.race([result, eventually(() => heartbeat.mock.calls.length > 1)]);
    expect(await runsAfterRelease()).toBe(1);
    await result;
  });

  it('is handled if its channel closes, because RabbitMQ may never deliver it again', async () => {
    const channel = Object.assign(new EventEmitter(), { ack: jest.fn(), ackAll: jest.fn() });
    const server = Object.assign(new InProcessServer(), { noAck: false, channel: { _channel: channel } });
    const { locks, result, runsAfterRelease } = await startWaiting(pattern, new RmqContext([{}, channel, '']), server);
    await untilWaiting(locks, 'item');
    channel.emit('close');
    expect(await runsAfterRelease()).toBe(1);
    await result;
  });
});

// On other transports, Nest 12.9 itself runs such a stream to its end.
it('a synchronous stream stops when the gRPC transport unsubscribes', async () => {
  const server = new ServerGrpc({ package: 'unused' });
  server.listen = async (onReady) => onReady();
  await startConsumer({ controllers: [Stock] }, server);
  const work = jest.fn();
  await firstValueFrom(await server.getHandlerByPattern('stream')?.(work, {}));
  expect(work).toHaveBeenCalledTimes(1);
});
