/*
 * Finds out whether the app has changed MikroORM entities or collections without flushing them yet.
 *
 * Undocumented: an entity's `__helper`, and a collection's `property` and `getSnapshot()`.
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
  readonly property: { readonly mappedBy?: string };
  isDirty(): boolean;
  getItems(check: false): Entity[];
  /** The items as they were last read or written. */
  getSnapshot(): Entity[] | undefined;
}

export type UnitOfWork = Record<'getIdentityMap' | 'getPersistStack' | 'getRemoveStack', () => Iterable<Entity>>;

export function hasEntities(unit: UnitOfWork): boolean {
  return !isEmpty(unit.getIdentityMap()) || hasQueuedEntities(unit);
}

/** True if a flush would write anything. Only works with MikroORM 6, whose comparator takes a class name. */
export function hasChanges(unit: UnitOfWork): boolean {
  return hasQueuedEntities(unit) || Iterator.from(unit.getIdentityMap()).some(isChanged);
}

export function isCollection(value: unknown): value is Collection {
  return typeof (value as Partial<Collection> | null | undefined)?.getSnapshot === 'function';
}

export function isDirtyCollection(value: unknown): boolean {
  return isCollection(value) && value.isDirty();
}

/**
 * True if `value` is a collection with unflushed changes. That includes a change from the item's side, such as
 * `book.author = other`, for which MikroORM does not mark `author.books` as dirty.
 */
export function isChangedCollection(value: unknown): boolean {
  if (!isCollection(value)) return false;
  if (value.isDirty()) return true;

  const { mappedBy } = value.property;
  if (mappedBy === undefined) return false;

  const items = new Set([...value.getItems(false), ...(value.getSnapshot() ?? [])]);
  return items.values().some((item) => unchangedAmong(item, [mappedBy]).length === 0);
}

/** Returns the names in `columns` whose values the app has not changed since the entity was read or written. */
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
