// Stand-ins with the members that the module reads. Like the real libraries, which `test/package` runs on PostgreSQL,
// each one leaves an ended transaction in the async context of work that outlasts it.
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Provider } from '@nestjs/common';

/** Joins the transaction of the caller, if there is one. */
export type InTransaction = <T>(work: () => T | PromiseLike<T>) => Promise<T>;

export interface Library {
  readonly name: string;
  readonly provider: Provider;
  readonly inTransaction: InTransaction;
  readonly wrapsBy: 'Proxy' | 'function';
}

const stores = new AsyncLocalStorage<{ tx: object | undefined }>();

/** As with Prisma, a transaction object of this host has no member that says whether it has ended. */
export class TransactionHost {
  get tx(): unknown {
    return stores.getStore()?.tx ?? 'the connection';
  }

  isTransactionActive(): boolean {
    return stores.getStore()?.tx !== undefined;
  }

  async withTransaction<T>(work: () => T | PromiseLike<T>): Promise<T> {
    const store = { tx: stores.getStore()?.tx };
    if (store.tx !== undefined) return stores.run(store, work);

    store.tx = {};
    try {
      return await stores.run(store, work);
    } finally {
      await nextTurn();
      store.tx = undefined;
    }
  }
}

interface DriverTransaction {
  isTransactionActive: boolean;
  isCompleted(): boolean;
}

export const transactions = new AsyncLocalStorage<DriverTransaction>();

export const inTransaction: InTransaction = async (work) => {
  if (transactions.getStore()?.isTransactionActive === true) return work();

  const transaction: DriverTransaction = {
    isTransactionActive: true,
    isCompleted: () => !transaction.isTransactionActive,
  };
  try {
    return await transactions.run(transaction, work);
  } finally {
    await nextTurn();
    transaction.isTransactionActive = false;
  }
};

class DataSource {
  get manager(): object {
    return { queryRunner: transactions.getStore() };
  }

  createQueryRunner(): void {}
  createEntityManager(): void {}
}

export class EntityManager {
  getTransactionContext(): unknown {
    return transactions.getStore();
  }

  isInTransaction(): void {}
  transactional(): void {}
}

const host = new TransactionHost();

export const LIBRARIES: Library[] = [
  {
    name: '@nestjs-cls/transactional',
    provider: { provide: TransactionHost, useValue: host },
    inTransaction: (work) => host.withTransaction(work),
    wrapsBy: 'Proxy',
  },
  {
    name: 'typeorm-transactional',
    provider: { provide: 'DATA_SOURCE', useFactory: () => new DataSource() },
    inTransaction,
    wrapsBy: 'function',
  },
  { name: 'MikroORM', provider: EntityManager, inTransaction, wrapsBy: 'function' },
];
