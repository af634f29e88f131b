// The hidden argument with which a request passes other decorators. ../with-lock.decorator.ts says why it exists.

/**
 * A decorator may serialise the arguments, for example into the key of a cache. So all carriers look alike, and their
 * JSON is `{}`. A decorator may also copy the arguments. The copy of a carrier is recognised by this property.
 */
const MARK = 'nestjs-redis-lock:carrier';

/**
 * Follows the arguments of one call. A decorator may fill in a parameter that Nest has left out. So the carrier comes
 * after all declared parameters, and the gap is padded with `undefined`.
 */
export class Carrier<Cargo> {
  static readonly #byArgument = new WeakMap<object, Carrier<unknown>>();

  readonly #argument = { [MARK]: undefined };
  /** The arguments, followed by the padding and the carrier. */
  readonly args: unknown[];
  readonly #padding: number;

  constructor(
    readonly cargo: Cargo,
    args: readonly unknown[],
    parameterCount: number,
  ) {
    this.#padding = Math.max(0, parameterCount - args.length);
    this.args = [...args, ...Array.from({ length: this.#padding }), this.#argument];
    Carrier.#byArgument.set(this.#argument, this);
  }

  /** A decorator may have added arguments after the carrier, so it can be anywhere. */
  static findIn(args: readonly unknown[]): Carrier<unknown> | undefined {
    const argument = args.find((each) => Carrier.#byArgument.has(each as object));
    return Carrier.#byArgument.get(argument as object);
  }

  /** Returns the arguments without this carrier or its copy, and without the padding that no decorator has filled. */
  removeFrom(args: unknown[]): unknown[] {
    const end = args.includes(this.#argument) ? args.indexOf(this.#argument) : args.findLastIndex(isCopy);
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
