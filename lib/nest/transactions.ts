/*
 * Finds the database transactions that are open in the current async context. The libraries are not imported: their
 * providers are recognised by their public methods. Checked against typeorm-transactional 0.5 and
 * `@nestjs-cls/transactional` 3.3, which `test/package` runs.
 */
import type { ModulesContainer } from '@nestjs/core';
import { instancesWithMembers } from './discovery.js';

/** Returns an object that stands for the open transaction, or `undefined` if there is none. */
export type TransactionReader = () => object | undefined;

/** Of `@nestjs-cls/transactional`. */
interface TransactionHost {
  readonly tx: unknown;
  isTransactionActive(): boolean;
}

/** Of TypeORM. typeorm-transactional makes `manager` return the manager of the open transaction. */
interface DataSource {
  readonly manager?: { readonly queryRunner?: { readonly isTransactionActive: boolean } };
}

/** One reader for each database connection that the app provides. */
export function transactionReadersOf(modules: ModulesContainer): TransactionReader[] {
  const hosts = instancesWithMembers(modules, ['withTransaction', 'isTransactionActive', 'tx']) as TransactionHost[];
  const dataSources = instancesWithMembers(modules, ['createQueryRunner', 'createEntityManager']) as DataSource[];

  const readers = [
    ...hosts.map((host) => () => (host.isTransactionActive() ? (Object(host.tx) as object) : undefined)),
    ...dataSources.map((dataSource) => () => {
      const runner = dataSource.manager?.queryRunner;
      return runner?.isTransactionActive === true ? runner : undefined;
    }),
  ];
  return readers.map(neverThrowing);
}

/** A class of the app may have the same members with another meaning. That must not fail a call. */
function neverThrowing(read: TransactionReader): TransactionReader {
  return () => {
    try {
      return read();
    } catch {
      return undefined;
    }
  };
}
