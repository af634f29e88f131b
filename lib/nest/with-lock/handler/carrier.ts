// The *carrier* is a hidden extra argument that identifies a request while its call passes through other decorators.
// other-decorators.ts explains why the async context is not enough.

/**
 * The only property of the hidden argument. It lets us recognise that argument even after a decorator has cloned it.
 *
 * The property's value is `undefined`, so the argument always serializes to `{}`. A decorator that builds a cache key
 * from the arguments therefore gets a stable key.
 */
const MARK = 'nestjs-redis-lock:carrier';

/**
 * Adds a hidden argument to a method call, and removes it again. That argument identifies the request.
 *
 * Do not store the real arguments here. Background work that the method starts can keep this object alive, so they
 * would stay in memory too.
 */
export class Carrier {
  readonly argument = { [MARK]: undefined };
  #padding = 0;

  /**
   * Appends the hidden argument after the last declared parameter. If Nest passes only `a` to `method(a, b)`, the
   * result is `[a, undefined, hidden]`. Another decorator can then fill in `b` without overwriting the hidden argument.
   */
  addTo(args: readonly unknown[], parameterCount: number): unknown[] {
    this.#padding = Math.max(0, parameterCount - args.length);
    return [...args, ...Array.from({ length: this.#padding }), this.argument];
  }

  /** Undoes `addTo()`: returns `args` without the hidden argument. */
  removeFrom(args: readonly unknown[]): readonly unknown[] {
    // Search for the hidden argument. Another decorator may have cloned it, or added arguments before or after it.
    const end = args.includes(this.argument) ? args.indexOf(this.argument) : args.findLastIndex(isCopy);
    if (end === -1) return args;

    // Also remove the `undefined` padding that `addTo()` put before it, but keep what a decorator has filled in.
    let start = end;
    while (start > Math.max(0, end - this.#padding) && args[start - 1] === undefined) start -= 1;
    return args.toSpliced(start, end + 1 - start);
  }
}

function isCopy(argument: unknown): boolean {
  if (typeof argument !== 'object' || argument === null) return false;
  return Object.hasOwn(argument, MARK) && Reflect.get(argument, MARK) === undefined;
}
