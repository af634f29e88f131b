import { expect, it } from '@jest/globals';
import { CardProvider } from '../../sample/recipes/idempotent-payment/card-provider.js';
import { PaymentController } from '../../sample/recipes/idempotent-payment/payment.controller.js';
import { Receipts } from '../../sample/recipes/idempotent-payment/receipts.js';
import { startHttpApp } from '../support/http-app.js';

it('a payment without an idempotency key is refused, and charges nothing', async () => {
  const http = await startHttpApp({
    controllers: [PaymentController],
    // These mocks are empty, so any call to them would give a 500 instead of the expected 400.
    providers: [Receipts, CardProvider].map((provide) => ({ provide, useValue: {} })),
  });
  const body = new URLSearchParams({ cents: '1' });
  const response = await fetch(`${http.url}/orders/42/payments`, { method: 'POST', body });
  expect([response.status, await response.json()]).toMatchObject([400, { code: 'LOCK_KEY' }]);
});
