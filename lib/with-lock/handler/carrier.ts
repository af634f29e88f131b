// The *carrier* is a hidden extra argument that identifies a request while its call passes through other decorators.
// other-decorators.ts explains why the async context is not enough.

/**
 * The property that identifies a carrier after a decorator has cloned the arguments. Its value is `undefined`, so every
 * carrier's JSON is `{}`. A decorator that builds a cache key from the arguments then gets the same key each time.
 */
const MARK = 'nestjs-redis-lock:carrier';

/**
 * Adds the hidden argument to a call, and removes it again. It stores none of the real arguments: background work that
 * the method starts can keep this object alive, and would leak them.
 */
export class Carrier {
  readonly argument = { [MARK]: undefined };
  #padding = 0;

  /**
   * Returns the arguments with the carrier appended after all declared parameters, padding any gap with `undefined`.
   * Nest may pass fewer arguments than that, and a decorator that fills in a missing one must not overwrite the
   * carrier.
   */
  addTo(args: readonly unknown[], parameterCount: number): unknown[] {
    this.#padding = Math.max(0, parameterCount - args.length);
    return [...args, ...Array.from({ length: this.#padding }), this.argument];
  }

  /**
   * Returns the arguments without this carrier or its copy, and without the padding that no decorator has filled. A
   * decorator may have added arguments on either side of it.
   */
  removeFrom(args: readonly unknown[]): readonly unknown[] {
    const end = args.includes(this.argument) ? args.indexOf(this.argument) : args.findLastIndex(isCopy);
    if (end === -1) return args;

    let start = end;
    while (start > Math.max(0, end - this.#padding) && args[start - 1] === undefined) start -= 1;
    return args.toSpliced(start, end + 1 - start);
  }
}

function isCopy(argument: unknown): boolean {
  if (typeof argument !== 'object' || argument === null) return false;
  return Object.hasOwn(argument, MARK) && Reflect.get(argument, MARK) === undefined;
}
