import type { ModulesContainer } from '@nestjs/core';
import type { Transaction } from '../../engine/context/transaction.interface.js';
import { currentScope } from '../../engine/scope/async-scope.js';
import { inheritsMembers, instancesOf } from '../reflection/discovery.js';
import type { ProviderAdapter, TransactionReader } from './adapter.interface.js';
import { fieldOf, tryRead } from './inspection.js';
import { MIKRO_ORM_ENTITY_MANAGER } from './mikro-orm.adapter.js';
import { NESTJS_CLS_HOST } from './nestjs-cls.adapter.js';
import { TransactionMarker } from './transaction-callbacks.js';
import { withTransaction } from './transactions-among.js';
import { TYPEORM_DATA_SOURCE } from './typeorm.adapter.js';

const ADAPTERS: readonly ProviderAdapter[] = [NESTJS_CLS_HOST, TYPEORM_DATA_SOURCE, MIKRO_ORM_ENTITY_MANAGER];

/** Finds the database transactions around the running code, for the libraries among the providers of one app. */
export class AppTransactions {
  #readers: readonly TransactionReader[] = [];
  /** The number of modules at the last search. A lazy module adds to it. */
  #moduleCount: number | undefined;

  constructor(private readonly modules: ModulesContainer) {}

  /** Hooks the libraries among the providers that Nest has created so far. May be called more than once. */
  findLibraries(): void {
    const candidates = new Set<unknown>();
    // The provider of MikroORM's manager may be request-scoped or missing, but `MikroORM` and repositories have an `em`.
    for (const instance of instancesOf(this.modules)) candidates.add(instance).add(fieldOf(instance, 'em'));

    this.#readers = [...candidates].flatMap((candidate) => tryRead(() => attach(candidate)) ?? []);
    this.#moduleCount = this.modules.size;
  }

  /**
   * Returns the distinct open transactions around the running code, or `undefined` if there is none. They include an
   * outer transaction that REQUIRES_NEW has suspended. Never throws.
   */
  current(): readonly Transaction[] | undefined {
    // A test may acquire locks without starting its app.
    if (this.#moduleCount !== this.modules.size) this.findLibraries();
    if (this.#readers.length === 0) return undefined;

    let found: Transaction[] | undefined;
    for (const read of this.#readers) found = withTransaction(found, tryRead(read));

    for (let scope = currentScope(); scope !== undefined; scope = scope.outer) {
      if (!(scope.marker instanceof TransactionMarker)) continue;
      for (const transaction of scope.marker.transactions) found = withTransaction(found, transaction);
    }
    return found;
  }
}

function attach(provider: unknown): TransactionReader | undefined {
  return ADAPTERS.find(({ members }) => inheritsMembers(provider, members))?.attach(provider as object);
}
