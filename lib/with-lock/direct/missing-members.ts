/**
 * Reports each read of a member that the instances of a subclass lack. That shows what a caller takes a result for.
 *
 * A getter would do the same, but then `'subscribe' in promise` or `'then' in observable` would be true. Other
 * decorators tell promises and Observables apart by such tests.
 */
export function watchMissingMembers(
  subclass: { readonly prototype: object },
  names: readonly PropertyKey[],
  onRead: (receiver: object) => void,
): void {
  const link = Object.create(Reflect.getPrototypeOf(subclass.prototype)) as object;

  const get = (target: object, name: PropertyKey, receiver: object): unknown => {
    if (names.includes(name)) onRead(receiver);
    return Reflect.get(target, name, receiver);
  };
  Reflect.setPrototypeOf(subclass.prototype, new Proxy(link, { get }));
}
