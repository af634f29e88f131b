/*
 * Finds the database transactions that are open in the current async context. The libraries are not imported: their
 * providers are recognised by their public methods. Checked against typeorm-transactional 0.5,
 * `@nestjs-cls/transactional` 3.3 and MikroORM 6.6, which `test/package` runs, and against MikroORM 7.2.
 */
import type { ModulesContainer } from '@nestjs/core';
import { inheritsMembers, instancesWithMembers, singletonsOf, tokensOf } from './discovery.js';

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

/** Of MikroORM. None of these methods needs `allowGlobalContext`. */
interface EntityManager {
  readonly config: unknown;
  getTransactionContext(): unknown;
  /** Returns the fork of the async context. MikroORM marks this method as internal. */
  getContext(validate: false): EntityManager;
  getEventManager(): object;
}

const TRANSACTION_HOST_MEMBERS = ['withTransaction', 'isTransactionActive', 'tx'];
const DATA_SOURCE_MEMBERS = ['createQueryRunner', 'createEntityManager'];
const ENTITY_MANAGER_MEMBERS = ['transactional', 'isInTransaction', 'getTransactionContext'];

/** Matches the strings and symbols that the libraries use as tokens for named connections. */
const DATABASE_TOKEN = /transaction_?host|data_?source|mikro_?orm|entity_?manager/iu;

/** Guesses whether the app will have readers, before its providers exist. */
export function mayHaveTransactions(modules: ModulesContainer): boolean {
  return tokensOf(modules).some(isDatabaseToken);
}

/** The name of a class proves nothing, because many apps have their own, such as `UsersDataSource`. */
function isDatabaseToken(token: unknown): boolean {
  if (typeof token === 'string' || typeof token === 'symbol') return DATABASE_TOKEN.test(String(token));
  if (typeof token !== 'function') return false;

  const hasAll = (members: readonly string[]): boolean => members.every((name) => name in Object(token.prototype));
  return [TRANSACTION_HOST_MEMBERS, DATA_SOURCE_MEMBERS, ENTITY_MANAGER_MEMBERS].some(hasAll);
}

/** The readers for all database connections that the app provides. */
export function transactionReadersOf(modules: ModulesContainer): TransactionReader[] {
  const hosts = instancesWithMembers(modules, TRANSACTION_HOST_MEMBERS) as TransactionHost[];
  const dataSources = instancesWithMembers(modules, DATA_SOURCE_MEMBERS) as DataSource[];
  const managers = entityManagersOf(modules);

  const readers = [
    ...hosts.map((host) => () => (host.isTransactionActive() ? (Object(host.tx) as object) : undefined)),
    ...dataSources.map((dataSource) => () => {
      const runner = dataSource.manager?.queryRunner;
      return runner?.isTransactionActive === true ? runner : undefined;
    }),
    ...managers.map((manager) => () => {
      const transaction = manager.getTransactionContext();
      return transaction ? (Object(transaction) as object) : undefined;
    }),
    ...managers.map((manager) => () => pendingFlushOf(manager)),
  ];
  return readers.map((read) => () => tryRead(read));
}

/** The provider of the manager may be request-scoped or missing. `MikroORM` and repositories have one as `em`. */
function entityManagersOf(modules: ModulesContainer): EntityManager[] {
  const managerOf = (instance: object): EntityManager | undefined => {
    // Reading the property could call a getter.
    const em: unknown = Reflect.getOwnPropertyDescriptor(instance, 'em')?.value;
    return [instance, em].find((each): each is EntityManager => inheritsMembers(each, ENTITY_MANAGER_MEMBERS));
  };

  const managers = [...singletonsOf(modules)].flatMap((instance) => tryRead(() => managerOf(instance)) ?? []);
  return [...new Set(managers)];
}

/**
 * With a propagation such as `SUPPORTS`, MikroORM 7 opens no transaction, but still flushes a fork after the method has
 * returned. That fork has its own event manager, unlike the fork of a request context.
 */
function pendingFlushOf(manager: EntityManager): object | undefined {
  const fork = manager.getContext(false);
  // Two ORMs with one context name, as in two apps of a process, find each other's forks.
  if (fork.config !== manager.config) return undefined;

  const events = fork.getEventManager();
  return events === manager.getEventManager() ? undefined : events;
}

/** A provider may be a Proxy that throws, or have the same members with another meaning. That must not fail the app. */
function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
