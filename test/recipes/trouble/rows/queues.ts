import { BullModule, getQueueToken, Processor } from '@nestjs/bullmq';
import type { Type } from '@nestjs/common';
import { Queue } from 'bullmq';
import { WithLock } from 'nestjs-redis-lock';
import {
  Backend,
  Orders,
  Shipments,
  Shop,
  type OrderState,
} from '../../../../sample/recipes/lock-for-a-worker/orders.js';
import { DelayedPayments } from '../../../../sample/recipes/one-job-per-customer/delayed-payments.js';
import { Bank, Payments, type Payment } from '../../../../sample/recipes/one-job-per-customer/payments.js';
import { atMost, EXACTLY_ONCE, isDone } from '../checks.js';
import type { Check, History, Row } from '../row.js';

const WORKER = { concurrency: 4, stalledInterval: 1_000 };

@Processor('payments', WORKER)
class ParallelPayments extends Payments {}

@Processor('delayed-payments', WORKER)
class ParallelDelayedPayments extends DelayedPayments {}

@Processor('shipments', WORKER)
class ParallelShipments extends Shipments {}

const isDrained =
  (name: string) =>
  async ({ queueUrl }: History): Promise<boolean> => {
    const queue = new Queue(name, { connection: { url: queueUrl } });
    return (await queue.getJobCountByTypes('waiting', 'active', 'delayed').finally(() => queue.close())) === 0;
  };

const paidOrdersAreShipped: Check = (history) =>
  history.replies
    .filter(({ task }) => isDone(history, task) && !isDone(history, `shipment ${task}`))
    .map(({ task, status }) => `order ${task} got a ${status}, and was paid but not shipped`);

const paymentsRow = (name: string, queueName: string, processor: Type): Row => ({
  name,
  page: 'recipes/one-job-per-customer.md',
  module: ({ queueWork }) => {
    const bank: Bank = { collect: ({ customer, invoice }) => queueWork({ id: String(invoice), resource: customer }) };
    return {
      imports: [BullModule.registerQueue({ name: queueName })],
      providers: [processor, { provide: Bank, useValue: bank }],
    };
  },
  call: async (invoice, { app }) => {
    const payment = { customer: `${queueName}-${Math.floor(invoice / 3)}`, invoice };
    const queue = app().get<Queue<Payment>>(getQueueToken(queueName));
    await queue.add('pay', payment, { jobId: `invoice-${invoice}` });
  },
  isIdle: isDrained(queueName),
  checks: [...EXACTLY_ONCE, atMost(1)],
});

export const QUEUE_ROWS: readonly Row[] = [
  paymentsRow('one job per customer', 'payments', ParallelPayments),
  paymentsRow('one job per customer, with delays', 'delayed-payments', ParallelDelayedPayments),
  {
    name: 'a limit in a queue',
    page: 'recipes/limits.md',
    module: ({ queueWork }) => {
      @Processor('messages', WORKER)
      class QueuedMessages extends DelayedPayments {
        @WithLock('queued', { permits: 10, minHold: 1_000, wait: 0, onBusy: 'skip', onBackendError: 'skip' })
        override async tryCollect({ invoice }: Payment): Promise<true | undefined> {
          await queueWork({ id: String(invoice) });
          return true;
        }
      }
      return {
        imports: [BullModule.registerQueue({ name: 'messages' })],
        providers: [QueuedMessages, { provide: Bank, useValue: {} }],
      };
    },
    call: async (invoice, { app }) => {
      await app()
        .get<Queue>(getQueueToken('messages'))
        .add('send', { invoice }, { jobId: `message-${invoice}` });
    },
    isIdle: isDrained('messages'),
    checks: EXACTLY_ONCE,
  },
  {
    name: 'a lock for a worker',
    page: 'recipes/lock-for-a-worker.md',
    tables: 'create table order_state (id integer primary key, state text)',
    module: ({ work, queueWork, db }) => {
      const backend: Backend = {
        async loadState(order) {
          const { rows } = await db.query<{ state: OrderState }>('select state from order_state where id = $1', [
            order,
          ]);
          return rows[0]?.state ?? 'open';
        },
        async saveState(order, state) {
          const query = 'insert into order_state values ($1, $2) on conflict (id) do update set state = $2';
          await db.query(query, [order, state]);
        },
        charge: (order) => work({ resource: String(order) }),
        sendParcel: (order) => queueWork({ id: `shipment ${order}`, resource: String(order) }),
      };
      return {
        imports: [BullModule.registerQueue({ name: 'shipments' })],
        providers: [Orders, ParallelShipments, Shop, { provide: Backend, useValue: backend }],
      };
    },
    call: (order, { app }) => app().get(Orders).buy(order),
    isIdle: isDrained('shipments'),
    checks: [...EXACTLY_ONCE, paidOrdersAreShipped, atMost(1)],
  },
];
