import type { Adapter } from './adapter.interface.js';
import { DRIZZLE } from './adapters/drizzle.adapter.js';
import { KNEX } from './adapters/knex.adapter.js';
import { KYSELY } from './adapters/kysely.adapter.js';
import { MIKRO_ORM } from './adapters/mikro-orm.adapter.js';
import { MONGODB } from './adapters/mongodb.adapter.js';
import { PG } from './adapters/pg.adapter.js';
import { PRISMA_8 } from './adapters/prisma-8.adapter.js';
import { PRISMA } from './adapters/prisma.adapter.js';
import { SEQUELIZE } from './adapters/sequelize.adapter.js';
import { TYPEORM } from './adapters/typeorm.adapter.js';
import { openTransactionOf } from './handles.js';
import { isInspectable } from './inspection.js';
import type { TrackedTransaction } from './tracked-transaction.js';

/** The database libraries. A new adapter only has to be listed here. */
export const LIBRARIES: readonly Adapter[] = [
  TYPEORM,
  PRISMA,
  PRISMA_8,
  DRIZZLE,
  MIKRO_ORM,
  KYSELY,
  KNEX,
  SEQUELIZE,
  MONGODB,
  PG,
];

/** Performance: caches each class's adapter. `null` means that no adapter knows the class. */
const adaptersByPrototype = new WeakMap<object, Adapter | null>();

/**
 * Returns the open transaction of a library's object, such as a `tx` or a session. Accepts any other value too, and
 * runs none of its code. Never throws.
 */
export function transactionOf(value: unknown): TrackedTransaction | undefined {
  try {
    const known = openTransactionOf(value);
    if (known !== undefined || !isInspectable(value)) return known;

    const found = adapterOfHandle(value)?.follow?.(value);
    return found?.isOpen === true ? found : undefined;
  } catch {
    // The object is a mock, or its class only has the same method names.
    return undefined;
  }
}

/** Returns the adapter of the library that this handle belongs to, or `null`. `object` must not be a Proxy. */
export function adapterOfHandle(object: object): Adapter | null {
  const prototype = Reflect.getPrototypeOf(object);
  if (prototype === null) return null;

  // Only Knex uses functions as handles. All functions share one prototype, so the cache below cannot be used for them.
  if (typeof object === 'function') return KNEX.isHandle?.(object) === true ? KNEX : null;

  let adapter = adaptersByPrototype.get(prototype);
  if (adapter === undefined) {
    adapter = LIBRARIES.find((each) => each.isHandle?.(object)) ?? null;
    adaptersByPrototype.set(prototype, adapter);
  }
  return adapter;
}
