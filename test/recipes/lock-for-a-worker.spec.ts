import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { getQueueToken } from '@nestjs/bullmq';
import { ConflictException } from '@nestjs/common';
import { UnrecoverableError, type Queue } from 'bullmq';
import { Backend, Orders, Shipments, Shop, type OrderState } from '../../sample/recipes/lock-for-a-worker/orders.js';
import { eventually } from '../support/eventually.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { DATABASE_ERROR, IdempotentProvider, queueModules } from './fixtures.js';

describe('a lock for a worker', () => {
  let state: OrderState;
  let provider: IdempotentProvider<string>;
  let backend: Backend;
  let nest: NestContext;
  let queue: Queue;

  beforeEach(async () => {
    [state, provider] = ['open', new IdempotentProvider()];
    backend = {
      loadState: async () => state,
      saveState: async (_order, next) => void (state = next),
      charge: async (_order, options) => void (await provider.execute('charge', options)),
      sendParcel: async (_order, options) => void (await provider.execute('parcel', options)),
    };
    nest = await startContext({
      imports: queueModules('shipments'),
      providers: [Orders, Shipments, Shop, { provide: Backend, useValue: backend }],
    });
    queue = nest.app.get(getQueueToken('shipments'));
  });

  const buy = () => nest.app.get(Orders).buy(7);
  const untilJobIs = (wanted: string) => eventually(async () => (await queue.getJobState('order-7')) === wanted);

  it.each([
    { found: 'paid', executed: ['parcel'] },
    { found: 'shipped', executed: [] },
  ] as const)('only does what is left for a $found order that has no job', async ({ found, executed }) => {
    state = found;
    await buy();

    await untilJobIs('completed');
    expect([state, provider.executed]).toEqual(['shipped', executed]);
  });

  it('refuses to buy a cancelled order', async () => {
    state = 'cancelled';

    await expect(buy()).rejects.toThrow(ConflictException);
    expect(provider.executed).toEqual([]);
  });

  it('does not ship an order that was cancelled after its ticket became invalid', async () => {
    await queue.pause();
    await buy();
    await nest.locks.forceRelease('order:7');
    state = 'cancelled';
    await queue.resume();

    await untilJobIs('completed');
    expect([state, provider.executed]).toEqual(['cancelled', ['charge']]);
  });

  it('charges once if the payment could not be saved', async () => {
    jest.spyOn(backend, 'saveState').mockRejectedValueOnce(DATABASE_ERROR);
    await expect(buy()).rejects.toThrow(DATABASE_ERROR);
    await buy();

    await untilJobIs('completed');
    expect([state, provider.executed]).toEqual(['shipped', ['charge', 'parcel']]);
  });

  it('ships when an operator retries a job that has no attempts left', async () => {
    state = 'paid';
    jest.spyOn(backend, 'sendParcel').mockRejectedValueOnce(new UnrecoverableError('The address is invalid.'));
    await buy();
    await untilJobIs('failed');
    await queue.retryJobs();

    await untilJobIs('completed');
    expect([state, provider.executed]).toEqual(['shipped', ['parcel']]);
  });

  it('sends one parcel if the shipment could not be saved', async () => {
    state = 'paid';
    jest.spyOn(backend, 'saveState').mockRejectedValueOnce(DATABASE_ERROR);
    await buy();

    await untilJobIs('completed');
    expect([state, provider.executed]).toEqual(['shipped', ['parcel']]);
  });
});
