/*
 * MikroORM 6 and 7. It runs its transactions through another library: Knex, Kysely or MongoDB. A manager's
 * `getTransactionContext()` returns that library's transaction object, which that library's adapter then follows.
 *
 * Undocumented: a manager's `getContext()`, and a connection's `getKnex()` and `getClient()`.
 */
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import type { Adapter } from '../adapter.interface.js';
import { runsCallback } from '../callback-marks.js';
import { link, openTransactionOf } from '../handles.js';
import { fieldOf, inheritsMethods, isInspectable, tryRead } from '../inspection.js';
import { hookClassOf } from '../method-hooks.js';
import { startsByHand } from '../start-marks.js';
import type { TrackedTransaction } from '../tracked-transaction.js';
import { KNEX } from './knex.adapter.js';
import { KYSELY } from './kysely.adapter.js';
import { hasChanges, hasEntities, type UnitOfWork } from './mikro-orm-entities.js';
import { readFreshUnderLocks } from './mikro-orm-identity-map.js';
import { MONGODB } from './mongodb.adapter.js';
import { PG } from './pg.adapter.js';

/** These methods work on the global manager even without `allowGlobalContext`. */
interface EntityManager {
  getTransactionContext(): unknown;
  /** Returns the forked manager of the current async context. */
  getContext(validate: false): EntityManager;
  getConnection?(type: 'write'): object;
  getUnitOfWork(useContext: false): UnitOfWork;
}

type Connection = Partial<Record<'ensureConnection' | 'getNativeClient' | 'getKnex' | 'getClient', () => unknown>>;

const BENEATH: readonly Adapter[] = [KNEX, KYSELY, MONGODB, PG];

const hookedClasses = new WeakSet<object>();

const isManager = (value: object): boolean =>
  inheritsMethods(value, ['transactional', 'isInTransaction', 'getTransactionContext']);

export const MIKRO_ORM: Adapter<EntityManager, EntityManager> = {
  isClient: isManager,
  hook(manager) {
    // Performance: an app may have a manager for each request, so only hook the first one of each class.
    if (hookedClasses.has(manager.constructor)) return;
    hookedClasses.add(manager.constructor);

    hookClassOf(manager, 'transactional', withCallback);
    hookClassOf(manager, 'begin', byHand);

    const connection = manager.getConnection?.('write');
    if (connection !== undefined) hookClassOf(connection, 'begin', hooksBeneathFirst);
    readFreshUnderLocks(manager);
  },
  currentOf: (manager) => manager,
  isHandle: isManager,
  follow,
};

const withCallback = runsCallback({
  outerOf: follow,
  // With a propagation such as `SUPPORTS`, MikroORM opens no transaction. But it still runs the callback on a new fork,
  // and flushes that fork after the callback has returned. So treat the fork as a transaction that lasts until then.
  follow: (fork: EntityManager, call) => follow(fork) ?? link(contextOf(fork), call.openUncounted()),
});

const byHand = startsByHand({ isSkipped: (_manager, [options]) => Boolean(fieldOf(options, 'ctx')), follow });

function follow(manager: EntityManager): TrackedTransaction | undefined {
  const context = contextOf(manager);
  if (!isInspectable(context)) return undefined;

  const beneath = (): Adapter | undefined => BENEATH.find((adapter) => adapter.isHandle?.(context));
  const transaction = openTransactionOf(context) ?? beneath()?.follow?.(context);

  // Code under a lock can change an entity without a query, and the commit then writes that change. So the lock has to
  // stay held until the commit. In MikroORM 6, whose `context` is a Knex function, this only applies if an entity has
  // really changed. Otherwise, it applies as soon as the manager has any entity.
  const fork = manager.getContext(false);
  const mayHaveWrites = typeof context === 'function' ? hasChanges : hasEntities;
  transaction?.uncountedWrites.getOrInsert(fork, () => mayHaveWrites(fork.getUnitOfWork(false)));
  return transaction;
}

function contextOf(manager: EntityManager): object {
  return manager.getTransactionContext() ?? manager.getContext(false);
}

const hookedConnections = new WeakSet<object>();

/**
 * The hook for a connection's `begin()`. The underlying Knex, Kysely or driver client only exists once MikroORM has
 * connected. So the first transaction waits until MikroORM has connected and that client is hooked.
 */
const hooksBeneathFirst: ApplyTrap = (begin, connection, args) => {
  const run = (): unknown => Reflect.apply(begin, connection, args);
  return hookedConnections.has(connection as object) ? run() : hookBeneath(connection as Connection).then(run);
};

async function hookBeneath(connection: Connection): Promise<void> {
  await connection.ensureConnection?.();

  for (const name of ['getNativeClient', 'getKnex', 'getClient'] as const) {
    const client = await Promise.try(() => connection[name]?.()).catch(() => undefined);
    if (isInspectable(client)) tryRead(() => BENEATH.find((adapter) => adapter.isClient(client))?.hook(client));
  }
  hookedConnections.add(connection);
}
