import { Test, type TestingModule } from '@nestjs/testing';
import { LockNotAcquiredError } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { DeliveryService } from './delivery.service.js';
import { StockStore, type Delivery } from './stock-store.js';

// The testing module keeps the locks in memory, so this spec needs no Redis.
describe('DeliveryService', () => {
  const delivery = { id: 'first', amount: 5 };
  let module: TestingModule;
  let added: { amount: number; fencingToken: number }[];

  const store = {
    async add(_itemId: string, { amount }: Delivery, fencingToken: number) {
      added.push({ amount, fencingToken });
      return true;
    },
  };

  beforeEach(async () => {
    added = [];
    module = await Test.createTestingModule({
      imports: [RedisLockTestingModule.forRoot({ defaults: { wait: 100 } })],
      providers: [DeliveryService, { provide: StockStore, useValue: store }],
    }).compile();
  });

  afterEach(() => module.close());

  it('passes the fencing token to the store', async () => {
    await module.get(DeliveryService).unload('1', delivery);

    expect(added).toEqual([{ amount: 5, fencingToken: expect.any(Number) }]);
  });

  it('leaves the stock alone while another process holds the lock of the item', async () => {
    module.get(LockTestControl).busy('item:1');

    await expect(module.get(DeliveryService).unload('1', delivery)).rejects.toThrow(LockNotAcquiredError);
    expect(added).toEqual([]);
  });
});
