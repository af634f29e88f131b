/*
 * Makes what MikroORM reads under a lock fresh. Its `findOne()` answers from the identity map, whose entity may be older
 * than the lock. So an entity is queried again, once for each lock. The app's unflushed changes stay.
 *
 * Undocumented: a manager's `shouldRefresh()`, the entity factory's `mergeData()`, and an entity's `__helper`.
 */
import { isDeepStrictEqual } from 'node:util';
import { locksInScope } from '../../../engine/scope/async-scope.js';
import { ManualHolder } from '../../../engine/scope/manual-holder.js';
import type { ApplyTrap } from '../../reflection/replacement.js';
import { tryRead } from '../inspection.js';
import { hookClassOf, onResolved } from '../method-hooks.js';

type Data = Record<string, unknown>;

interface Metadata {
  readonly properties: Record<string, { readonly embedded?: unknown } | undefined>;
}

interface Entity extends Data {
  readonly __helper: {
    readonly __originalEntityData?: Data;
    readonly __em: { getComparator(): { prepareEntity(entity: object): Data } };
  };
}

/** For each lock, the entities that were read from the database under it. */
const readUnder = new WeakMap<object, WeakSet<object>>();

export function readFreshUnderLocks(manager: object): void {
  hookClassOf(manager, 'shouldRefresh', refreshesOnce);
  for (const name of ['find', 'findOne']) hookClassOf(manager, name, notesEntities);

  // The global manager refuses this call.
  const factory = (manager as { fork(): { getEntityFactory?(): object } }).fork().getEntityFactory?.();
  if (factory !== undefined) hookClassOf(factory, 'mergeData', mergesNulls);
}

function currentLocks(): readonly object[] {
  const manual = ManualHolder.current?.latestHold;
  return manual === undefined ? locksInScope() : [manual, ...locksInScope()];
}

const refreshesOnce: ApplyTrap = (shouldRefresh, manager, args) => {
  const isOld = currentLocks().some((lock) => readUnder.get(lock)?.has(args[1] as object) !== true);
  return isOld || (Reflect.apply(shouldRefresh, manager, args) as unknown);
};

const notesEntities: ApplyTrap = (find, manager, args) => {
  const locks = currentLocks();
  const found: unknown = Reflect.apply(find, manager, args);
  if (locks.length === 0) return found;

  return onResolved(found, (result) => {
    for (const lock of locks) {
      const entities = readUnder.getOrInsertComputed(lock, () => new WeakSet());
      for (const entity of [result ?? []].flat()) entities.add(entity);
    }
  });
};

/** When MikroORM merges a row into an entity that it already has, it ignores a column that has become NULL. */
const mergesNulls: ApplyTrap = (mergeData, factory, args) => {
  const result: unknown = Reflect.apply(mergeData, factory, args);
  if (currentLocks().length > 0) tryRead(() => clearColumns(...(args as [Metadata, Entity, Data])));
  return result;
};

function clearColumns({ properties }: Metadata, entity: Entity, row: Data): void {
  const { __originalEntityData: original = {}, __em: manager } = entity.__helper;
  const isCleared = (name: string): boolean => row[name] === null && (original[name] ?? null) !== null;
  const cleared = Object.keys(row).filter((name) => isCleared(name) && properties[name]?.embedded === undefined);
  if (cleared.length === 0) return;

  const current = manager.getComparator().prepareEntity(entity);
  for (const name of cleared.filter((each) => isDeepStrictEqual(current[each], original[each]))) {
    entity[name] = null;
    original[name] = null;
  }
}
