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
  readonly stored = { both: [] as number[], onlyWait: [] as number[], onlyBackendWait: [] as number[] };

  @EventPattern('both')
  @WithLock('both', { wait: Infinity, backendWait: Infinity })
  async both(@Payload() reading: number) {
    this.stored.both.push(reading);
  }

  @EventPattern('onlyWait')
  @WithLock('onlyWait', { wait: Infinity })
  async onlyWait(@Payload() reading: number) {
    this.stored.onlyWait.push(reading);
  }

  @EventPattern('onlyBackendWait')
  @WithLock('onlyBackendWait', { backendWait: Infinity })
  async onlyBackendWait(@Payload() reading: number) {
    this.stored.onlyBackendWait.push(reading);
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
  it('outlast an outage with both wait and backendWait, and are lost with only one of them', async () => {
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
    // Keep Redis down until the two handlers with a default `wait` or `backendWait` have given up on all events.
    await eventually(() => refusals >= 2 * READINGS.length, HANG_TIMEOUT_MS);
    await redis.restart();
    await eventually(() => stored.both.length >= READINGS.length, HANG_TIMEOUT_MS);
    await app.close();

    expect(stored).toEqual({ both: READINGS, onlyWait: [], onlyBackendWait: [] });
  });
});
