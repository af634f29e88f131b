/**
 * Calls `onRead` when code reads one of `names` on an instance of `subclass`, without defining those properties. This
 * reveals what a caller expects: code that reads `subscribe` on a promise probably expects an Observable.
 *
 * It uses a Proxy in the prototype chain. Getters would make `'subscribe' in promise` or `'then' in observable` true,
 * and other decorators use such tests to tell promises and Observables apart.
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
