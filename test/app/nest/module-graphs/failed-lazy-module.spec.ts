import { expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { LazyModuleLoader, NestFactory } from '@nestjs/core';
import { Cron, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { DISTANT_PATTERN } from '../../../support/distant-tick.js';
import { eventually } from '../../../support/eventually.js';
import { closeLater, RootModule } from '../../../support/root-module.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';

@Injectable()
class Reports {
  @Cron(DISTANT_PATTERN)
  @OnOneReplica('yearly', { catchUp: '1h' })
  async send(): Promise<void> {}
}

class ReportsModule {}
class PluginModule {}

it('jobs look for missed ticks if an optional module has failed to load beside them', async () => {
  const options = { connection: process.env.TEST_REDIS_URL ?? '', keyPrefix: `${uniqueKey('app')}:`, catchUpDelay: 0 };
  const imports = [RedisLockModule.forRoot({ ...LONG_TIMEOUTS, ...options })];
  const loadModules = async (loader: LazyModuleLoader): Promise<RedisLockService> => {
    const reports = loader.load(() => ({ module: ReportsModule, imports, providers: [Reports] }));
    const useFactory = () => reports.then(() => Promise.reject(new Error('the plugin is down')));
    const plugin = loader.load(() => ({ module: PluginModule, providers: [{ provide: 'plugin', useFactory }] }));

    await expect(plugin).rejects.toThrow('the plugin is down');
    return (await reports).get(RedisLockService, { strict: false });
  };

  const providers = [{ provide: 'locks', inject: [LazyModuleLoader], useFactory: loadModules }];
  const root = { module: RootModule, imports: [ScheduleModule.forRoot()], providers };
  const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
  closeLater(app);

  // The job never fires, so its record proves that the module has searched for its missed ticks.
  const { records } = app.get<RedisLockService>('locks').internals.jobs;
  await eventually(async () => ((await records.describe('yearly'))?.nextTick ?? 0) > Date.now());
});
