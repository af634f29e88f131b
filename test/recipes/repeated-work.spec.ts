// The recipes that move money or goods, when a client or BullMQ repeats a step.
import { randomUUID } from 'node:crypto';
import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { BullModule, getQueueToken } from '@nestjs/bullmq';
import { ConflictException } from '@nestjs/common';
import { UnrecoverableError, type Queue } from 'bullmq';
import { CardProvider } from '../../sample/recipes/idempotent-payment/card-provider.js';
import { PaymentController } from '../../sample/recipes/idempotent-payment/payment.controller.js';
import { Receipts, type Receipt } from '../../sample/recipes/idempotent-payment/receipts.js';
import { Backend, Orders, Shipments, Shop, type OrderState } from '../../sample/recipes/lock-for-a-worker/orders.js';
import { Bank, Payments, type Payment } from '../../sample/recipes/one-job-per-customer/payments.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp } from '../support/http-app.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { uniqueKey } from '../support/unique-key.js';
import { IdempotentProvider } from './idempotent-provider.js';

const DATABASE_ERROR = new Error('The database is down.');

const queueModules = (name: string) => [
  BullModule.forRoot({ connection: { url: process.env.TEST_REDIS_URL ?? '' }, prefix: uniqueKey('bull') }),
  BullModule.registerQueue({ name }),
];

describe('a payment that a client sends twice', () => {
  let provider: IdempotentProvider<Receipt>;
  let receipts: Pick<Receipts, 'find' | 'save'>;
  let url: string;

  beforeEach(async () => {
    const stored = new Map<string, Receipt>();
    provider = new IdempotentProvider();
    receipts = { find: async (id) => stored.get(id), save: async (id, receipt) => void stored.set(id, receipt) };
    const cards: CardProvider = { charge: (cents, options) => provider.execute({ id: randomUUID(), cents }, options) };
    ({ url } = await startHttpApp({
      controllers: [PaymentController],
      providers: [
        { provide: Receipts, useValue: receipts },
        { provide: CardProvider, useValue: cards },
      ],
    }));
  });

  async function pay(order: number, cents: number): Promise<number> {
    const request = {
      method: 'POST',
      headers: { 'idempotency-key': 'a' },
      body: new URLSearchParams(`cents=${cents}`),
    };
    return (await fetch(`${url}/orders/${order}/payments`, request)).status;
  }
  const charged = () => provider.executed.map(({ cents }) => cents);

  it('is charged once if its receipt could not be saved', async () => {
    jest.spyOn(receipts, 'save').mockRejectedValueOnce(DATABASE_ERROR);

    expect([await pay(7, 100), await pay(7, 100)]).toEqual([500, 201]);
    expect(charged()).toEqual([100]);
  });

  it('is refused with a different amount', async () => {
    expect([await pay(7, 100), await pay(7, 200), await pay(7, 100)]).toEqual([201, 422, 201]);
    expect(charged()).toEqual([100]);
  });

  it('is refused with a different amount if only the provider knows the first one', async () => {
    jest.spyOn(receipts, 'save').mockRejectedValueOnce(DATABASE_ERROR);

    expect([await pay(7, 100), await pay(7, 200)]).toEqual([500, 422]);
  });

  it('is a new payment for another order', async () => {
    expect([await pay(7, 100), await pay(8, 200)]).toEqual([201, 201]);
    expect(charged()).toEqual([100, 200]);
  });
});

it('one job per customer: collects each invoice once, although a job runs twice', async () => {
  const provider = new IdempotentProvider<Payment>();
  const bank: Bank = { collect: async (payment, options) => void (await provider.execute(payment, options)) };
  const { app } = await startContext({
    imports: queueModules('payments'),
    providers: [Payments, { provide: Bank, useValue: bank }],
  });
  const queue = app.get<Queue<Payment>>(getQueueToken('payments'));

  const job = await queue.add('pay', { customer: 'Ada', invoice: 1 });
  await eventually(() => job.isCompleted());
  await job.retry('completed');
  await queue.add('pay', { customer: 'Ada', invoice: 2 });

  await eventually(async () => (await queue.getCompletedCount()) === 2);
  expect(provider.executed.map(({ invoice }) => invoice)).toEqual([1, 2]);
});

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
