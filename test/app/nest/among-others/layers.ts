// Turns the layers of a scenario into real decorators.
import { AsyncResource } from 'node:async_hooks';
import { RequestTimeoutException, UseGuards, UseInterceptors } from '@nestjs/common';
import type { CallHandler } from '@nestjs/common';
import { WithLock, type LockKey, type RedisLockService } from 'nestjs-redis-lock';
import { defer, forkJoin, lastValueFrom, map, mergeMap, Observable, retry } from 'rxjs';
import { Batches, Queue, wrapping, wrappingBare, type Wrap } from '../../../support/neighbours.js';
import { currentContext, keepContext, runInContext } from './call-context.js';
import { is, isLock, positionsOf, usesArguments, WAITS } from './scenario.js';
import type { DecoratorKind, InterceptorKind, KeyKind, Layer } from './scenario.js';

/** What the neighbours need from the app. */
export interface Surroundings {
  readonly locks: RedisLockService;
  /** For each call, the function that makes its neighbour time out. */
  readonly timers: Map<string, () => void>;
  /** Whether the guard at this position lets the current call pass. */
  admits(index: number): boolean;
  onIntercept(index: number): void;
  /** Called when the key function of the lock at this position runs, or when it would run in the twin. */
  onKey(index: number): void;
}

/** The `wait` option of the locks. A call that never gets its lock fails after this time. */
const WAIT = '5s';

type Args = readonly unknown[];

/** The first argument. It is an object, so that a decorator has something to copy. */
export interface Order {
  readonly id: string;
}

/** Calls with the same `id` share one argument object, so the library cannot tell them apart by its identity. */
export const ORDERS: Readonly<Record<string, Order>> = { a: { id: 'a' }, b: { id: 'b' } };

const isPlain = (value: unknown): value is object => (value as object | undefined)?.constructor === Object;

const ARGUMENT_CHANGES: Partial<Record<DecoratorKind, (args: Args) => Args>> = {
  appends: (args) => [...args, 'appended'],
  prepends: (args) => [{ id: 'prepended' }, ...args],
  changes: ([order, ...others]) => [{ id: `${(order as Order).id}-changed` }, ...others],
  'fills in': (args) => Object.assign([...args], { 3: args[3] ?? 'filled in' }),
  copies: (args) => args.map((each) => (isPlain(each) ? { ...each } : each)),
  'names its parameters': ([first, second, third]) => [first, second, third],
};

function changeArguments({ decorator }: Layer, args: Args): Args {
  return (decorator && ARGUMENT_CHANGES[decorator]?.(args)) ?? args;
}

function withAnotherKey([order, ...others]: Args): Args {
  return [{ id: `${(order as Order).id}-again` }, ...others];
}

/** The key that the layer at `index` has to lock in a call for `id`. The layer is a lock, or a neighbour that locks. */
export function keyAt(stack: readonly Layer[], index: number, id: string, retriedBy: readonly number[]): string {
  const { lock } = stack[index] as Layer;
  if (lock === undefined || lock === 'constant') return `layer-${index}`;
  if (lock.endsWith('request')) return `layer-${index}:${id}`;

  const passDown = (args: Args, layer: Layer, at: number): Args =>
    retriedBy.includes(at) ? withAnotherKey(args) : changeArguments(layer, args);
  const [order] = stack.slice(0, index).reduce(passDown, [{ id }]);
  return `layer-${index}:${(order as Order).id}`;
}

export function decoratorsOf(stack: readonly Layer[], app: Surroundings): MethodDecorator[] {
  return stack.map((layer, index) =>
    layer.lock === undefined
      ? neighbourOf(layer, index, app)
      : (WithLock(keyOf(layer.lock, index, app), { wait: WAIT }) as MethodDecorator),
  );
}

/** The twin has no locks. It only has probes, which report the async context where a key function would run. */
export function decoratorsOfTwin(stack: readonly Layer[], app: Surroundings): MethodDecorator[] {
  const probeBeforePipes = (index: number): MethodDecorator =>
    intercepting(
      () => app.onKey(index),
      (next) => next.handle(),
    );
  const probeAfterPipes = (index: number): MethodDecorator =>
    wrapping((call, args) => {
      app.onKey(index);
      return call(args);
    }, 'Proxy');

  // The lowest `@WithLock()` creates all keys that need no arguments in its interceptor, so their probes go there.
  const earlyProbes = positionsOf(stack, ({ lock }) => lock === 'function of request').map(probeBeforePipes);
  return stack.flatMap((layer, index) => {
    if (!isLock(layer)) return neighbourOf(layer, index, app);

    const probes = usesArguments(layer) && layer.lock !== 'argument' ? [probeAfterPipes(index)] : [];
    return index === stack.findLastIndex(isLock) ? [...earlyProbes, ...probes] : probes;
  });
}

function keyOf(kind: KeyKind, index: number, app: Surroundings): LockKey {
  const name = `layer-${index}`;
  const keyFor = (id: unknown): string => {
    app.onKey(index);
    return `${name}:${String(id)}`;
  };

  const keys: Record<KeyKind, LockKey> = {
    constant: name,
    argument: `${name}:{0.id}`,
    request: `${name}:{params.id}`,
    'function of arguments': ({ args }) => keyFor((args[0] as Order).id),
    'function of request': ({ params }) => keyFor(params?.id),
    'function with fallback': ({ args }) => {
      try {
        return keyFor((args[0] as Order).id);
      } catch {
        return `${name}:fallback`;
      }
    },
  };
  return keys[kind];
}

function neighbourOf(layer: Layer, index: number, app: Surroundings): MethodDecorator {
  if (layer.guard) return UseGuards({ canActivate: () => app.admits(index) });
  if (layer.interceptor) return intercepting(() => app.onIntercept(index), interceptOf(layer.interceptor, index, app));
  return (layer.isBare ? wrappingBare : wrapping)(wrapOf(layer, index, app), layer.wrapsBy);
}

/** Runs a job when its turn has come. */
type Wait = (job: () => unknown) => Promise<unknown>;

function waitOf(kind: DecoratorKind | undefined, index: number, app: Surroundings): Wait {
  // A queue may run this in the async context of the lock's holder, so it needs `reentry: 'wait'`.
  if (kind === 'locks') return (job) => app.locks.withLock(`layer-${index}`, job, { reentry: 'wait', wait: WAIT });

  const queue = kind === 'batches' ? new Batches() : new Queue(kind === 'reorders' ? 'newest first' : 'oldest first');
  return (job) => queue.add(keepContext(job));
}

function setTimer({ timers }: Surroundings, onTimeout: (error: Error) => void): void {
  // A real timer fires in the async context in which it was set.
  const timeOut = AsyncResource.bind(() => onTimeout(new RequestTimeoutException()));
  timers.set(currentContext().call, timeOut);
}

function wrapOf(layer: Layer, index: number, app: Surroundings): Wrap {
  if (is(...WAITS)(layer)) {
    const wait = waitOf(layer.decorator, index, app);
    return (call, args) => wait(() => call(args));
  }

  const wraps: Partial<Record<DecoratorKind, Wrap>> = {
    awaits: (call, args) => Promise.resolve(args).then(call),
    'sets the context': (call, args) => runInContext({ setBy: `layer-${index}` }, () => call(args)),
    'times out': (call, args) => Promise.race([new Promise((_, reject) => setTimer(app, reject)), call(args)]),
    retries: (call, args) => (async () => call(args))().catch(() => call(args)),
    'retries with another key': async (call, args) => {
      try {
        return await call(args);
      } catch {
        const retriedBy = [...currentContext().retriedBy, index];
        return runInContext({ retriedBy }, async () => await call(withAnotherKey(args)));
      }
    },
  };
  return wraps[layer.decorator as DecoratorKind] ?? ((call, args) => call(changeArguments(layer, args)));
}

type Intercept = (next: CallHandler) => Observable<unknown>;

function intercepting(report: () => void, intercept: Intercept): MethodDecorator {
  return UseInterceptors({
    intercept(_: unknown, next: CallHandler) {
      report();
      return intercept(next);
    },
  });
}

function interceptOf(kind: InterceptorKind, index: number, app: Surroundings): Intercept {
  switch (kind) {
    case 'sets the context':
      return (next) => runInContext({ setBy: `layer-${index}` }, () => next.handle());
    case 'retries':
      return (next) => defer(() => next.handle()).pipe(retry(1));
    case 'queues':
    case 'reorders':
    case 'batches':
    case 'locks': {
      const wait = waitOf(kind, index, app);
      return (next) => defer(() => wait(() => lastValueFrom(next.handle())));
    }
    case 'calls twice':
      return (next) => forkJoin([next.handle(), next.handle()]).pipe(map(([first]) => first));
    case 'does the work':
      return (next) => next.handle().pipe(mergeMap(doWork));
    case 'times out':
      return (next) =>
        new Observable((subscriber) => {
          setTimer(app, (error) => subscriber.error(error));
          return next.handle().subscribe(subscriber);
        });
  }
}

/** A handler of ts-rest returns a function, and one of oRPC a procedure. Their interceptors call these. */
async function doWork(value: any): Promise<unknown> {
  if (typeof value === 'function') return value();
  return value?.['~orpc'] === undefined ? value : value['~orpc'].handler();
}
