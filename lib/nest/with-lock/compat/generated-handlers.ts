import { transportsOf } from '../../framework/transports/transports.js';

/**
 * Finds the handlers that a ts-rest or oRPC decorator below `@WithLock()` has generated from one method, such as one
 * per route of a contract. They call the original, unlocked method, so each handler has to be locked separately.
 *
 * No metadata marks them, so they are recognised by their prefix: `pay_create` and `pay_cancel` come from `pay`.
 */
function handlersGeneratedFrom(prototype: object, method: string | symbol): readonly string[] {
  const names = Object.getOwnPropertyNames(prototype).filter((name) => name.startsWith(`${String(method)}_`));

  // If the class declares `pay` and `pay_all`, then `pay_all_create` belongs to `pay_all`.
  const declared = names.filter((name) => !isAssigned(prototype, name));
  const generated = names.filter((name) => !declared.some((other) => `${name}_`.startsWith(`${other}_`)));

  // Keep only real handlers. For a nested contract, oRPC also generates intermediate methods that have no route.
  return generated.filter((name) => transportsOf(Reflect.get(prototype, name) as object).length > 0);
}

/**
 * True if the method was assigned to the prototype, and not declared in the class body. An assigned method is
 * enumerable, and its function name differs from the property name.
 */
function isAssigned(prototype: object, name: string): boolean {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
  const method: unknown = descriptor?.value;
  return descriptor?.enumerable === true && typeof method === 'function' && method.name !== name;
}

/**
 * Decorates the handler `name`. `declaredAs` is the method that the app wrote, which has the parameter metadata. The
 * two differ if ts-rest or oRPC has generated the handler, such as `pay_create` from `pay`.
 */
type Decorate = (target: object, name: Name, descriptor: PropertyDescriptor, declaredAs: Name) => PropertyDescriptor;
type Decorator = (target: object, name: Name, descriptor: PropertyDescriptor) => PropertyDescriptor;
type Name = string | symbol;

/** Creates a decorator that applies `decorate` to a method, and to the handlers that were generated from it. */
export function forEachHandler(decorate: Decorate): Decorator {
  return (target, propertyKey, descriptor) => {
    const handlers = handlersGeneratedFrom(target, propertyKey);
    for (const name of handlers) {
      decorate(target, name, Object.getOwnPropertyDescriptor(target, name) as PropertyDescriptor, propertyKey);
    }

    // If the method has generated handlers but no route of its own, leave it unlocked: Nest only calls the handlers.
    const isReplaced = handlers.length > 0 && transportsOf(descriptor.value as object).length === 0;
    return isReplaced ? descriptor : decorate(target, propertyKey, descriptor, propertyKey);
  };
}
