import { afterEach, expect, it, jest } from '@jest/globals';
import { ScheduleModule } from '@nestjs/schedule';
import { Test } from '@nestjs/testing';
import { LockTestServer, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { NightlyExport } from './nightly-export.js';
import { Warehouse } from './warehouse.js';

afterEach(() => {
  jest.useRealTimers();
});

it('exports once, although three replicas schedule the job', async () => {
  jest.useFakeTimers({ now: new Date('2030-01-01T02:59:00Z') }); // before the replicas start
  const server = new LockTestServer();
  const warehouse = { exportOrders: jest.fn(async () => {}) };

  const startReplica = async () => {
    const module = await Test.createTestingModule({
      imports: [ScheduleModule.forRoot(), RedisLockTestingModule.forRoot({ server })],
      providers: [NightlyExport, { provide: Warehouse, useValue: warehouse }],
    }).compile();
    return module.init(); // starts the scheduler
  };
  const replicas = [await startReplica(), await startReplica(), await startReplica()];

  await jest.advanceTimersByTimeAsync(2 * 60_000);
  expect(warehouse.exportOrders).toHaveBeenCalledTimes(1);

  await Promise.all(replicas.map((replica) => replica.close()));
});
