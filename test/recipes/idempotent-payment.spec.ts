import { randomUUID } from 'node:crypto';
import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { CardProvider } from '../../sample/recipes/idempotent-payment/card-provider.js';
import { PaymentController } from '../../sample/recipes/idempotent-payment/payment.controller.js';
import { Receipts, type Receipt } from '../../sample/recipes/idempotent-payment/receipts.js';
import { startHttpApp } from '../support/http-app.js';
import { DATABASE_ERROR, IdempotentProvider } from './fixtures.js';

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
