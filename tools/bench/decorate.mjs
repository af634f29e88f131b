/** Makes a class with one method that has these decorators. The first one is the outermost. */
export function decorated(method, decorators) {
  class Decorated {}
  Decorated.prototype.handle = method;
  const target = Decorated.prototype;
  const place = (descriptor, decorator) => decorator(target, 'handle', descriptor) ?? descriptor;
  Object.defineProperty(
    target,
    'handle',
    decorators.reduceRight(place, Object.getOwnPropertyDescriptor(target, 'handle')),
  );
  return Decorated;
}
