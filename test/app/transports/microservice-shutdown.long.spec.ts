import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, jest } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { untilWaiting } from '../../support/until-waiting.js';
import { WITH_TYPESCRIPT } from '../../support/with-typescript.js';
import { startConsumer } from './in-process-server.js';

@Controller()
class Orders {
  @MessagePattern('pay')
  @WithLock('order', { wait: '1m' })
  async pay(): Promise<void> {}
}

it('a shutdown waits for the last responses before it destroys providers, because new work still arrives', async () => {
  const step = jest.fn();
  const providers = [{ provide: 'database', useValue: { onModuleDestroy: () => step('destroyed') } }];
  const { app, server, locks } = await startConsumer({ controllers: [Orders], providers });
  await locks.withLock('order', { minHold: '1m' }, () => undefined);
  server.deliver('pay').catch(() => step('responded'));
  await untilWaiting(locks, 'order');
  await app.close();
  expect(step.mock.calls.flat()).toEqual(['responded', 'destroyed']);
});

it('the wait for the last responses ends under fake timers that were installed before the import', async () => {
  const program = `
    require('node:test').mock.timers.enable({ apis: ['setTimeout'] });
    require('node:module').syncBuiltinESMExports();
    import('./lib/util/time/real-time.ts').then(({ realSleep }) => realSleep(200)).then(() => console.log('ended'));
  `;
  const args = [...WITH_TYPESCRIPT, '--input-type=commonjs', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toContain('ended');
});
