/*
 * What MikroORM knows of the app's unflushed changes.
 *
 * Undocumented: an entity's `__helper`.
 */
import { isDeepStrictEqual } from 'node:util';

export type Row = Record<string, unknown>;

export interface Entity extends Row {
  readonly __helper: {
    readonly __managed?: boolean;
    /** The row as it was last read or written. */
    readonly __originalEntityData?: Row;
    readonly __meta: { readonly className: string; readonly relations: readonly { readonly name: string }[] };
    readonly __em: { getComparator(): Comparator };
  };
}

interface Comparator {
  prepareEntity(entity: object): Row;
  matching(className: string, one: Row, other: Row): boolean;
}

export interface Collection {
  isDirty(): boolean;
}

export type UnitOfWork = Record<'getIdentityMap' | 'getPersistStack' | 'getRemoveStack', () => Iterable<Entity>>;

export function hasEntities(unit: UnitOfWork): boolean {
  return !isEmpty(unit.getIdentityMap()) || hasQueuedEntities(unit);
}

/** Only for MikroORM 6, whose comparator takes the name of a class. */
export function hasChanges(unit: UnitOfWork): boolean {
  return hasQueuedEntities(unit) || Iterator.from(unit.getIdentityMap()).some(isChanged);
}

export function isDirtyCollection(value: unknown): boolean {
  return (value as Partial<Collection> | null | undefined)?.isDirty?.() === true;
}

/** Those of the columns that the app has not changed. */
export function unchangedAmong(entity: Entity, columns: readonly string[]): string[] {
  const { __originalEntityData: original = {}, __em: manager } = entity.__helper;
  const current = manager.getComparator().prepareEntity(entity);
  return columns.filter((name) => isDeepStrictEqual(current[name], original[name]));
}

function isChanged(entity: Entity): boolean {
  const { __originalEntityData: original = {}, __em: manager, __meta: meta } = entity.__helper;
  const comparator = manager.getComparator();
  const isRowChanged = !comparator.matching(meta.className, original, comparator.prepareEntity(entity));
  return isRowChanged || meta.relations.some(({ name }) => isDirtyCollection(entity[name]));
}

function hasQueuedEntities(unit: UnitOfWork): boolean {
  return !isEmpty(unit.getPersistStack()) || !isEmpty(unit.getRemoveStack());
}

function isEmpty(entities: Iterable<Entity>): boolean {
  return Iterator.from(entities).next().done === true;
}
