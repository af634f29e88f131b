/*
 * Makes MikroORM read fresh data under a lock. MikroORM normally answers `findOne()` and `populate` from its identity
 * map, whose entities may have been loaded before the lock was acquired. So these hooks make it query each entity and
 * collection again, once for each lock. The app's unflushed changes are kept.
 *
 * Undocumented: a manager's `shouldRefresh()`, the entity factory's `mergeData()`, the entity loader's
 * `filterCollections()` with its `filtered` option, and a collection's `hydrate()`.
 */
import { locksInScope } from '../../../locks/engine/scope/async-scope.js';
import { ManualHolder } from '../../../locks/engine/scope/manual-holder.js';
import type { ApplyTrap } from '../../framework/reflection/replacement.js';
import { fieldOf, tryRead } from '../inspection.js';
import { hookClassOf, onResolved } from '../method-hooks.js';
import {
  isChangedCollection,
  isCollection,
  isDirtyCollection,
  unchangedAmong,
  type Collection,
  type Entity,
  type Row,
} from './mikro-orm-entities.js';

interface Manager {
  fork(): Manager;
  getEntityFactory(): object;
  getEntityLoader(): object;
}

interface Metadata {
  readonly properties: Record<string, { readonly embedded?: unknown } | undefined>;
}

/** For each lock, the entities and collections that were read from the database under it. */
const readUnder = new WeakMap<object, WeakSet<object>>();

export function readFreshUnderLocks(manager: object): void {
  hookClassOf(manager, 'shouldRefresh', refreshesOldEntity);
  for (const name of ['find', 'findOne']) hookClassOf(manager, name, notesEntities);

  // The global `EntityManager` refuses the two calls below, so make them on a fork.
  const fork = (manager as Manager).fork();
  hookClassOf(fork.getEntityFactory(), 'mergeData', mergesRow);
  hookClassOf(fork.getEntityLoader(), 'filterCollections', addsOldCollections);
}

function currentLocks(): readonly object[] {
  const manual = ManualHolder.current?.latestHold;
  return manual === undefined ? locksInScope() : [manual, ...locksInScope()];
}

function isOld(value: object, locks: readonly object[]): boolean {
  return locks.some((lock) => readUnder.get(lock)?.has(value) !== true);
}

function noteRead(values: readonly object[], locks: readonly object[]): void {
  for (const lock of locks) {
    const read = readUnder.getOrInsertComputed(lock, () => new WeakSet());
    for (const value of values) read.add(value);
  }
}

// Entities

const refreshesOldEntity: ApplyTrap = (shouldRefresh, manager, args) =>
  isOld(args[1] as object, currentLocks()) || (Reflect.apply(shouldRefresh, manager, args) as unknown);

const notesEntities: ApplyTrap = (find, manager, args) => {
  const locks = currentLocks();
  const found: unknown = Reflect.apply(find, manager, args);
  if (locks.length === 0) return found;

  const isPartial = ['fields', 'exclude'].some((name) => fieldOf(args[2], name) !== undefined);
  return isPartial ? found : onResolved(found, (result) => noteRead([result ?? []].flat(), locks));
};

/** The hook for `mergeData()`, with which MikroORM copies a fresh row into an entity in its identity map. */
const mergesRow: ApplyTrap = (mergeData, factory, args) => {
  if (currentLocks().length === 0) return Reflect.apply(mergeData, factory, args) as unknown;

  // MikroORM would overwrite a collection that has unflushed changes, so leave such collections out of the row.
  const [metadata, entity, row, ...rest] = args as [Metadata, Entity, Row];
  const isChanged = (name: string): boolean => tryRead(() => isChangedCollection(entity[name])) ?? true;
  const safeRow = Object.fromEntries(Object.entries(row).filter(([name]) => !isChanged(name)));
  const result: unknown = Reflect.apply(mergeData, factory, [metadata, entity, safeRow, ...rest]);
  tryRead(() => clearColumns(metadata, entity, row));
  return result;
};

/**
 * `mergeData()` skips a column that has become NULL in the database, so the entity would keep its old value. This sets
 * such properties to `null`, unless the app has changed them.
 */
function clearColumns({ properties }: Metadata, entity: Entity, row: Row): void {
  const original = entity.__helper.__originalEntityData ?? {};
  const isCleared = (name: string): boolean => row[name] === null && (original[name] ?? null) !== null;
  const cleared = Object.keys(row).filter((name) => isCleared(name) && properties[name]?.embedded === undefined);
  if (cleared.length === 0) return;

  for (const name of unchangedAmong(entity, cleared)) {
    entity[name] = null;
    original[name] = null;
  }
}

// Collections

/**
 * The hook for `filterCollections()`, which returns the entities whose collection has to be loaded. It adds the
 * entities whose collection was last loaded before a current lock was acquired.
 */
const addsOldCollections: ApplyTrap = (filter, loader, args) => {
  const unloaded = Reflect.apply(filter, loader, args) as Entity[];
  const locks = currentLocks();
  if (locks.length === 0) return unloaded;

  // If a `populate` path leads back to an entity, as `books.author.books` does, MikroORM leaves that entity out of
  // `filtered` and does not query for it. So only consider the entities in `filtered`.
  const [all, name, { filtered = all }] = args as [Entity[], string, { readonly filtered?: Entity[] }];
  const queried = new Set(filtered);
  const owners = all.filter((entity) => queried.has(entity) && isCollection(entity[name]));
  if (owners[0] !== undefined) hookClassOf(owners[0][name] as Collection, 'hydrate', notesCollection);

  const isToLoad = ({ __helper: helper, [name]: collection }: Entity): boolean =>
    helper.__managed === true && !isDirtyCollection(collection) && isOld(collection as Collection, locks);
  return [...new Set([...unloaded, ...owners.filter(isToLoad)])];
};

const notesCollection: ApplyTrap = (hydrate, collection, args) => {
  noteRead([collection as object], currentLocks());
  return Reflect.apply(hydrate, collection, args) as unknown;
};
