// Turns the layers of a scenario into real decorators.
import { AsyncResource } from 'node:async_hooks';
import { RequestTimeoutException, UseInterceptors } from '@nestjs/common';
import type { CallHandler, ExecutionContext } from '@nestjs/common';
import { WithLock, type LockKey, type RedisLockService } from 'nestjs-redis-lock';
import { defer, forkJoin, lastValueFrom, map, mergeMap, Observable, retry } from 'rxjs';
import { Queue, wrapping, type Wrap } from '../../../support/neighbours.js';
import type { DecoratorKind, InterceptorKind, KeyKind, Layer } from './scenario.js';

/** What the neighbours need from the app. */
export interface Surroundings {
  readonly locks: RedisLockService;
  /** For each call, the function that makes its interceptor time out. */
  readonly timers: Map<string, () => void>;
}

type Args = readonly unknown[];

/** The first argument. It is an object, so that a decorator has something to copy. */
export interface Order {
  readonly id: string;
}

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

/** The key that the layer at `index` has to lock in a call for `id`. The layer is a lock, or a neighbour that locks. */
export function keyAt(stack: readonly Layer[], index: number, id: string): string {
  const { lock } = stack[index] as Layer;
  if (lock === undefined || lock === 'constant') return `layer-${index}`;
  if (lock.endsWith('request')) return `layer-${index}:${id}`;

  const [order] = stack.slice(0, index).reduce<Args>((args, layer) => changeArguments(layer, args), [{ id }]);
  return `layer-${index}:${(order as Order).id}`;
}

export function decoratorOf(layer: Layer, index: number, app: Surroundings): MethodDecorator {
  const name = `layer-${index}`;
  if (layer.lock !== undefined) return WithLock(keyOf(layer.lock, name), { wait: '5s' }) as MethodDecorator;

  const queue = new Queue();
  const waits: Waits = {
    queues: (job) => queue.add(job),
    // A queue may run this in the async context of the holder.
    locks: (job) => app.locks.withLock(name, job, { reentry: 'wait', wait: '5s' }),
  };
  if (layer.interceptor === undefined) return wrapping(wrapOf(layer, waits), layer.wrapsBy);
  return UseInterceptors({ intercept: interceptOf(layer.interceptor, waits, app) });
}

function keyOf(kind: KeyKind, name: string): LockKey {
  const keys: Record<KeyKind, LockKey> = {
    constant: name,
    argument: `${name}:{0.id}`,
    request: `${name}:{params.id}`,
    'function of arguments': ({ args }) => `${name}:${(args[0] as Order).id}`,
    'function of request': ({ params }) => `${name}:${String(params?.id)}`,
  };
  return keys[kind];
}

/** The two ways in which a neighbour makes a call wait for others. */
type Waits = Record<'queues' | 'locks', (job: () => unknown) => Promise<unknown>>;

function wrapOf(layer: Layer, waits: Waits): Wrap {
  const { decorator } = layer;
  if (decorator === 'awaits') return (call, args) => Promise.resolve(args).then(call);
  if (decorator === 'retries') return (call, args) => (async () => call(args))().catch(() => call(args));
  if (decorator === 'queues' || decorator === 'locks') return (call, args) => waits[decorator](() => call(args));
  return (call, args) => call(changeArguments(layer, args));
}

type Intercept = (execution: ExecutionContext, next: CallHandler) => Observable<unknown>;

function interceptOf(kind: InterceptorKind, waits: Waits, { timers }: Surroundings): Intercept {
  switch (kind) {
    case 'retries':
      return (_, next) => defer(() => next.handle()).pipe(retry(1));
    case 'queues':
    case 'locks':
      return (_, next) => defer(() => waits[kind](() => lastValueFrom(next.handle())));
    case 'calls twice':
      return (_, next) => forkJoin([next.handle(), next.handle()]).pipe(map(([first]) => first));
    case 'does the work':
      return (_, next) => next.handle().pipe(mergeMap(doWork));
    case 'times out':
      return (execution, next) =>
        new Observable((subscriber) => {
          // A real timer fires in the async context in which it was set.
          const timeOut = AsyncResource.bind(() => subscriber.error(new RequestTimeoutException()));
          timers.set(execution.switchToHttp().getRequest().params.call, timeOut);
          return next.handle().subscribe(subscriber);
        });
  }
}

/** A handler of ts-rest returns a function, and one of oRPC a procedure. Their interceptors call these. */
async function doWork(value: any): Promise<unknown> {
  if (typeof value === 'function') return value();
  return value?.['~orpc'] === undefined ? value : value['~orpc'].handler();
}
