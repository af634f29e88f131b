import { expect, it, jest } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { untilWaiting } from '../../support/until-waiting.js';
import { startConsumer } from './in-process-server.js';

@Controller()
class Orders {
  @MessagePattern('pay')
  @WithLock('order', { wait: '1m' })
  async pay(): Promise<void> {}
}

it('waits for the last responses before the providers are destroyed, because new work still arrives', async () => {
  const step = jest.fn();
  const providers = [{ provide: 'database', useValue: { onModuleDestroy: () => step('destroyed') } }];
  const { app, server, locks } = await startConsumer({ controllers: [Orders], providers });
  await locks.withLock('order', { minHold: '1m' }, () => undefined);
  server.deliver('pay').catch(() => step('responded'));
  await untilWaiting(locks, 'order');
  await app.close();
  expect(step.mock.calls.flat()).toEqual(['responded', 'destroyed']);
});
