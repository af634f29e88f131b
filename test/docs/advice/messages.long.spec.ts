import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, EventPattern, Payload, Transport } from '@nestjs/microservices';
import { RedisLockModule, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { startRedis } from '../../support/redis-server.js';
import { closeLater, RootModule } from '../../support/root-module.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';

const READINGS = [1, 2, 3, 4, 5];

@Controller()
class Meters {
  readonly stored = { plain: [] as number[], wait: [] as number[], backendWait: [] as number[] };

  @EventPattern('plain')
  @WithLock('plain')
  async plain(@Payload() reading: number) {
    this.stored.plain.push(reading);
  }

  @EventPattern('wait')
  @WithLock('wait', { wait: '3s' })
  async wait(@Payload() reading: number) {
    this.stored.wait.push(reading);
  }

  @EventPattern('backendWait')
  @WithLock('backendWait', { backendWait: '3s' })
  async backendWait(@Payload() reading: number) {
    this.stored.backendWait.push(reading);
  }
}

async function startOverTcp(connection: string) {
  const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
  const root = { module: RootModule, imports: [RedisLockModule.forRoot({ connection })], controllers: [Meters] };
  const app = await NestFactory.createMicroservice(root, { ...tcp, logger: false, abortOnError: false });
  closeLater(app);
  await app.listen();

  const client = ClientProxyFactory.create(tcp);
  cleanUp(() => client.close());
  return { app, client };
}

describe('docs/microservices.md: events that are not redelivered', () => {
  it('outlast an outage, unless the handler sets wait or backendWait', async () => {
    const redis = await startRedis();
    const { app, client } = await startOverTcp(redis.url);
    const { stored } = app.get(Meters);
    let refusals = 0;
    app.get(RedisLockService).events$.subscribe(({ type }) => {
      if (type === 'refused') refusals += 1;
    });

    await redis.kill();
    for (const pattern of Object.keys(stored)) {
      for (const reading of READINGS) await lastValueFrom(client.emit(pattern, reading), { defaultValue: undefined });
    }
    // Keep Redis down until the two handlers with a limit have given up on all events.
    await eventually(() => refusals >= 2 * READINGS.length, HANG_TIMEOUT_MS);
    await redis.restart();
    await eventually(() => stored.plain.length >= READINGS.length, HANG_TIMEOUT_MS);
    await app.close();

    expect(stored).toEqual({ plain: READINGS, wait: [], backendWait: [] });
  });
});
