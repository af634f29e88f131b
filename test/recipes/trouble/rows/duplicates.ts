import { Reports, Warehouse } from '../../../../sample/recipes/fill-a-cache/reports.js';
import { CardProvider } from '../../../../sample/recipes/idempotent-payment/card-provider.js';
import { PaymentController } from '../../../../sample/recipes/idempotent-payment/payment.controller.js';
import { Receipts } from '../../../../sample/recipes/idempotent-payment/receipts.js';
import { Database } from '../../../../sample/recipes/webhook/database.js';
import { OrderEvents } from '../../../../sample/recipes/webhook/order-events.js';
import { Orders } from '../../../../sample/recipes/webhook/orders.js';
import { sign } from '../../../../sample/recipes/webhook/signature.guard.js';
import { WebhookController } from '../../../../sample/recipes/webhook/webhook.controller.js';
import { accepted, atMost, nothingLost, nothingRepeated, unlessLockIsLost } from '../checks.js';
import type { Check, Row } from '../row.js';

/** Every three consecutive tasks get the same ID, so they request the same work. */
const idOf = (task: number): string => `item-${Math.floor(task / 3)}`;

const ONCE_FOR_ALL: readonly Check[] = [nothingLost(idOf), unlessLockIsLost(nothingRepeated), atMost(1)];

const callersGetTheirReport: Check = (history) =>
  accepted(history)
    .filter(({ task, result }) => result !== `report of ${idOf(task)}`)
    .map(({ task }) => `task ${task} got a wrong report`);

/** A webhook must not fail with a 4xx status, because some senders do not retry those. */
const failuresAreRetried: Check = ({ replies }) =>
  replies
    .filter(({ status }) => status >= 400 && status < 500)
    .map(({ task, status }) => `task ${task} got a ${status}`);

export const DUPLICATE_ROWS: readonly Row[] = [
  {
    name: 'a cache that one caller fills',
    page: 'recipes/fill-a-cache.md',
    module: ({ work }) => {
      const warehouse: Warehouse = { sumUp: (id) => work({ id, resource: id }).then(() => `report of ${id}`) };
      return { providers: [Reports, { provide: Warehouse, useValue: warehouse }] };
    },
    call: (task, { app }) => app().get(Reports).read(idOf(task)),
    checks: [...ONCE_FOR_ALL, callersGetTheirReport],
  },
  {
    name: 'an idempotent payment',
    page: 'recipes/idempotent-payment.md',
    module: ({ work, task }) => {
      const cards: CardProvider = {
        charge: (cents, { idempotencyKey: id }) => work({ id: idOf(task()), resource: id }).then(() => ({ id, cents })),
      };
      return { controllers: [PaymentController], providers: [Receipts, { provide: CardProvider, useValue: cards }] };
    },
    route: (task) => ({ path: '/orders/1/payments', headers: { 'idempotency-key': idOf(task) }, body: { cents: 1 } }),
    checks: ONCE_FOR_ALL,
  },
  {
    name: 'a webhook',
    page: 'recipes/webhook.md',
    tables: 'create table handled_event (id text primary key)',
    module: ({ work }) => {
      const orders: Orders = { apply: (_sql, { id, orderId }) => work({ id, resource: orderId }) };
      return {
        controllers: [WebhookController],
        providers: [OrderEvents, Database, { provide: Orders, useValue: orders }],
      };
    },
    route: (task) => {
      const body = { id: idOf(task), orderId: 'hooked' };
      return { path: '/webhooks/orders', headers: { 'x-signature': sign(JSON.stringify(body)) }, body };
    },
    checks: [...ONCE_FOR_ALL, failuresAreRetried],
  },
];
