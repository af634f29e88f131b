// Stand-ins for other libraries' decorators and queues that may wrap the same method as `@WithLock()`.

type Method = (...args: any[]) => unknown;

/** The body of a wrapper. It may invoke the wrapped method through `call` any number of times, with any arguments. */
export type Wrap = (call: (args: readonly unknown[]) => unknown, args: readonly unknown[]) => unknown;

export function copyMetadata(from: object, to: object): void {
  for (const key of Reflect.getMetadataKeys(from)) Reflect.defineMetadata(key, Reflect.getMetadata(key, from), to);
}

/** Creates a decorator that wraps the method, and copies its metadata. */
export function wrapping(wrap: Wrap, by: 'function' | 'Proxy' = 'function'): MethodDecorator {
  return (target, name, descriptor: PropertyDescriptor) => {
    const inner = descriptor.value as Method;
    wrappingBare(wrap, by)(target, name, descriptor);
    copyMetadata(inner, descriptor.value as Method);
  };
}

/** Creates a decorator that wraps the method, and copies no metadata. */
export function wrappingBare(wrap: Wrap, by: 'function' | 'Proxy' = 'function'): MethodDecorator {
  return (_target, _name, descriptor: PropertyDescriptor) => {
    const inner = descriptor.value as Method;
    function outer(this: unknown, ...args: unknown[]): unknown {
      return wrap((given) => Reflect.apply(inner, this, given), args);
    }

    descriptor.value =
      by === 'function' ? outer : new Proxy(inner, { apply: (_, self, args) => outer.apply(self, args) });
  };
}

/** Like p-queue, runs one job at a time, each in the async context in which the previous job ended. */
export class Queue {
  readonly #jobs: (() => Promise<void>)[] = [];
  #isBusy = false;

  constructor(private readonly order: 'oldest first' | 'newest first' = 'oldest first') {}

  get waiting(): number {
    return this.#jobs.length;
  }

  add(job: () => unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#jobs.push(() => (async () => job())().then(resolve, reject));
      if (!this.#isBusy) void this.#next();
    });
  }

  async #next(): Promise<void> {
    this.#isBusy = true;
    const job = this.order === 'oldest first' ? this.#jobs.shift() : this.#jobs.pop();
    await job?.();
    if (this.#jobs.length > 0) return this.#next();
    this.#isBusy = false;
  }
}

/** Like DataLoader, starts all jobs from one event loop turn together, in the async context of the first job. */
export class Batches {
  readonly #jobs: (() => Promise<void>)[] = [];

  add(job: () => unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#jobs.push(() => (async () => job())().then(resolve, reject));
      if (this.#jobs.length === 1) setImmediate(() => this.#startAll());
    });
  }

  #startAll(): void {
    for (const job of this.#jobs.splice(0)) void job();
  }
}

const PROTOTYPES_OF_METHODS = [function () {}, async function () {}, async function* () {}].map(Reflect.getPrototypeOf);

/**
 * An `instanceDecorator` that wraps methods like `@nestjs/observe` 0.3.3. `test/package` tests the real library.
 *
 * - A function with another prototype, or with properties, counts as a field. It is returned as it is.
 * - A method is called on the Proxy, unless the object is a `Map`, or the source of its class has a private member.
 * - A promise is replaced by one that is chained to it.
 */
export function trace(instance: unknown): unknown {
  if (typeof instance !== 'object' || instance === null) return instance;

  return new Proxy(instance, {
    get(target, name, proxy) {
      const value: unknown = Reflect.get(target, name);
      if (name === 'constructor' || !isMethod(value)) return value;

      const self: unknown = target instanceof Map || hasPrivateMembers(target) ? target : proxy;
      const traced = (...args: unknown[]): unknown => {
        const result = Reflect.apply(value, self, args);
        return result instanceof Promise ? result.then((each) => each).catch(rethrow) : result;
      };
      copyMetadata(value, traced);
      return Object.defineProperty(traced, 'name', { value: value.name });
    },
  });
}

function isMethod(value: unknown): value is Method {
  if (typeof value !== 'function' || String(value).startsWith('class')) return false;
  return PROTOTYPES_OF_METHODS.includes(Reflect.getPrototypeOf(value)) && Object.keys(value).length === 0;
}

function hasPrivateMembers(object: object): boolean {
  const prototype = Reflect.getPrototypeOf(object);
  return prototype !== null && (/#\w/u.test(String(prototype.constructor)) || hasPrivateMembers(prototype));
}

function rethrow(error: unknown): never {
  throw error;
}
