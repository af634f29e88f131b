import type { ModulesContainer } from '@nestjs/core';
import { printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type {
  Transaction,
  TransactionFinder,
  TransactionStart,
} from '../../locks/engine/context/transaction.interface.js';
import { currentScope } from '../../locks/engine/scope/async-scope.js';
import { controllersAndProvidersOf, watchLookups } from '../framework/reflection/discovery.js';
import type { Adapter } from './adapter.interface.js';
import { NESTJS_CLS } from './adapters/nestjs-cls.adapter.js';
import { TransactionMarker } from './callback-marks.js';
import { wasHandle } from './handles.js';
import { fieldOf, isInspectable, isObjectOrFunction, tryRead, valuesIn } from './inspection.js';
import { currentStarts } from './start-marks.js';
import { adapterOfHandle, LIBRARIES, transactionOf } from './transaction-of.js';
import { FIELDS, transactionsAmong, withTransaction } from './transactions-among.js';

const ADAPTERS: readonly Adapter[] = [NESTJS_CLS, ...LIBRARIES];

/**
 * Finds the database transactions that the running code is in. To see them, it hooks each database library whose client
 * is one of the app's providers, or a field of a provider.
 */
export class AppTransactions implements TransactionFinder {
  /** One function for each library that keeps its transaction in the async context. It returns the current handle. */
  #readers: readonly (() => unknown)[] = [];
  #hasLibraries = false;
  readonly #hooked = new WeakSet<object>();
  /** The number of modules when the providers were last searched. Loading a lazy module raises it. */
  #moduleCount: number | undefined;

  /** @param options - with `acceptsMocks`, the `transaction` option may be any object, as in a unit test. */
  constructor(
    private readonly modules: ModulesContainer,
    private readonly options: { readonly acceptsMocks: boolean },
  ) {}

  get hasLibraries(): boolean {
    this.#findLibrariesOfNewModules();
    return this.#hasLibraries;
  }

  /** Call it once Nest has created the providers. */
  onInit(whenStarted: (callback: () => void) => void): void {
    this.#findLibraries();
    this.#watchScopedProviders();
    // A provider may create its client in `onModuleInit()`.
    whenStarted(() => this.#findLibraries());
  }

  /** Hooks the libraries among the providers that Nest has created so far. May be called more than once. */
  #findLibraries(): void {
    const providers = controllersAndProvidersOf(this.modules).map(({ instance }): unknown => instance);
    for (const provider of new Set(providers)) this.#hookIn(provider);

    // MikroORM's `EntityManager` provider may be request-scoped or missing. So also look at each provider's `em` field,
    // where `MikroORM` and the repositories keep the manager.
    const shared = new Set(providers.flatMap((provider) => [provider, fieldOf(provider, 'em')]));
    this.#readers = [...shared].flatMap((client) => {
      const adapter = adapterOfClient(client);
      return adapter?.currentOf === undefined ? [] : () => adapter.currentOf?.(client);
    });
    this.#moduleCount = this.modules.size;
  }

  /** Hooks the database clients of request-scoped providers as Nest creates them, such as one client per tenant. */
  #watchScopedProviders(): void {
    for (const wrapper of controllersAndProvidersOf(this.modules)) {
      if (wrapper.isDependencyTreeStatic()) continue;

      // Inspect every instance, because the first one may have no client, as for a request without a tenant.
      watchLookups(wrapper, ({ instance, isResolved }) => isResolved === true && this.#hookIn(instance));
    }
  }

  /** Returns the open transactions that the running code is in, including an outer one that REQUIRES_NEW suspended. */
  around(): readonly Transaction[] | undefined {
    this.#findLibrariesOfNewModules();

    let found: Transaction[] | undefined;
    for (const read of this.#readers) found = withTransaction(found, transactionOf(tryRead(read)));

    for (let scope = currentScope(); scope !== undefined; scope = scope.outer) {
      if (!(scope.marker instanceof TransactionMarker)) continue;
      for (const transaction of scope.marker.transactions) found = withTransaction(found, transaction);
    }
    return found;
  }

  starts(): readonly TransactionStart[] | undefined {
    return currentStarts();
  }

  named(handle: object): Transaction | undefined {
    const [transaction] = transactionsAmong([handle]) ?? [];
    if (transaction !== undefined || this.options.acceptsMocks) return transaction;
    if ([handle, ...FIELDS.map((name) => fieldOf(handle, name))].some(isOfLibrary)) return undefined;

    const remedy =
      "pass the library's own transaction object, such as an EntityManager, a tx, a session or a client. " +
      'With Prisma, Drizzle and Kysely, the database client also has to be a provider. ' +
      'With a library that docs/transactions.md does not list, open the transaction inside the lock';
    const value = `${printValue(handle)} whose transaction the module cannot follow`;
    throw new RedisLockOptionsError({ option: 'transaction', value, remedy });
  }

  /**
   * Searches the providers again if modules were added since the last search. Also makes the first search if `onInit()`
   * has not run, as in a test that acquires locks without starting its app.
   */
  #findLibrariesOfNewModules(): void {
    if (this.#moduleCount !== this.modules.size) this.#findLibraries();
  }

  #hookIn(provider: unknown): void {
    if (!this.#tryHook(provider)) for (const value of valuesIn(provider)) this.#tryHook(value);
  }

  #tryHook(client: unknown): boolean {
    const adapter = adapterOfClient(client);
    if (adapter === undefined) return false;

    if (!this.#hooked.has(client as object)) tryRead(() => adapter.hook(client));
    this.#hooked.add(client as object);
    this.#hasLibraries = true;
    return true;
  }
}

/**
 * Performance: caches each class's adapter, because request-scoped providers are inspected on every request. `null`
 * means that no adapter knows the class.
 */
const adaptersByPrototype = new WeakMap<object, Adapter | null>();

function adapterOfClient(value: unknown): Adapter | undefined {
  if (!isObjectOrFunction(value)) return undefined;

  const find = (): Adapter | null => ADAPTERS.find((adapter) => tryRead(() => adapter.isClient(value))) ?? null;
  // Only cache by prototype for an instance of a class. The prototype does not identify a Proxy, a function, or a
  // client that is a plain object with its own `transaction` method.
  const isOfClass = typeof value === 'object' && isInspectable(value) && !Object.hasOwn(value, 'transaction');
  const prototype = isOfClass ? Reflect.getPrototypeOf(value) : null;
  return (prototype === null ? find() : adaptersByPrototype.getOrInsertComputed(prototype, find)) ?? undefined;
}

/**
 * True for a library's object that is valid as the `transaction` option, although it is not in a transaction now. For
 * example, a method that works both with and without a transaction may pass a plain `EntityManager`.
 */
function isOfLibrary(handle: unknown): boolean {
  if (wasHandle(handle)) return true;
  if (isInspectable(handle) && tryRead(() => adapterOfHandle(handle))) return true;

  const adapter = adapterOfClient(handle);
  return adapter !== undefined && adapter.isUnseenHandle?.(handle) !== true;
}
