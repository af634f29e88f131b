import type { HandleAdapter } from './adapter.interface.js';
import { inheritsMethods, isInspectable } from './inspection.js';
import { transactionOfKnex } from './knex.adapter.js';
import { MIKRO_ORM_ENTITY_MANAGER } from './mikro-orm.adapter.js';
import { MONGODB_SESSION } from './mongodb.adapter.js';
import { SEQUELIZE_TRANSACTION } from './sequelize.adapter.js';
import type { TrackedTransaction } from './tracked-transaction.js';
import { TYPEORM_ENTITY_MANAGER, TYPEORM_QUERY_RUNNER } from './typeorm.adapter.js';

const ADAPTERS: readonly HandleAdapter[] = [
  TYPEORM_ENTITY_MANAGER,
  TYPEORM_QUERY_RUNNER,
  MIKRO_ORM_ENTITY_MANAGER,
  MONGODB_SESSION,
  SEQUELIZE_TRANSACTION,
];

/** Performance: each class is inspected once. `null` means that no adapter knows it. */
const adaptersByPrototype = new WeakMap<object, HandleAdapter | null>();

/**
 * Returns the open transaction that a library's object stands for. Never throws, and runs no code of any other value.
 */
export function transactionOf(value: unknown): TrackedTransaction | undefined {
  return isInspectable(value) ? transactionOfObject(value) : undefined;
}

/** Like `transactionOf()`, for an object that is known not to be a Proxy. */
export function transactionOfObject(object: object): TrackedTransaction | undefined {
  try {
    const found = typeof object === 'function' ? transactionOfKnex(object) : adapterOf(object)?.transactionOf(object);
    return found?.isOpen === true ? found : undefined;
  } catch {
    // The object is a mock, or its class only has the same method names.
    return undefined;
  }
}

function adapterOf(object: object): HandleAdapter | null {
  const prototype = Reflect.getPrototypeOf(object);
  if (prototype === null) return null;

  let adapter = adaptersByPrototype.get(prototype);
  if (adapter === undefined) {
    adapter = ADAPTERS.find(({ methods }) => inheritsMethods(object, methods)) ?? null;
    adaptersByPrototype.set(prototype, adapter);
  }
  return adapter;
}
