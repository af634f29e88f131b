// What the test draws: a method, the neighbours of its locks, and its callers.
import * as fc from 'fast-check';

const KEYS_OF_ARGUMENTS = ['argument', 'function of arguments', 'function with fallback'] as const;
const KEYS_OF_REQUEST = ['request', 'function of request'] as const;

export const QUEUES = ['queues', 'reorders', 'batches'] as const;
/** These neighbours make a call wait for others. */
export const WAITS = [...QUEUES, 'locks'] as const;
export const RETRIES = ['retries', 'retries with another key'] as const;

const DECORATORS = [
  'passes on',
  'awaits',
  'appends',
  'prepends',
  'changes',
  'fills in',
  'copies',
  'names its parameters',
  'sets the context',
  'times out',
  ...RETRIES,
  ...WAITS,
] as const;
const INTERCEPTORS = ['sets the context', 'retries', 'times out', 'calls twice', 'does the work', ...WAITS] as const;

const PROMISES = ['async', 'promise', 'lazy query'] as const;
const ITERABLES = ['generator', 'iterable'] as const;
/** The kinds of result with which a handler's work continues after the method has returned. */
const RESPONSES = ['download', 'own response', 'function', 'procedure'] as const;

export type KeyKind = 'constant' | (typeof KEYS_OF_ARGUMENTS)[number] | (typeof KEYS_OF_REQUEST)[number];
export type DecoratorKind = (typeof DECORATORS)[number];
export type InterceptorKind = (typeof INTERCEPTORS)[number];
export type ResultKind = 'observable' | (typeof PROMISES | typeof ITERABLES | typeof RESPONSES)[number];

/** One decorator of the method. */
export interface Layer {
  readonly lock?: KeyKind;
  readonly decorator?: DecoratorKind;
  readonly wrapsBy?: 'function' | 'Proxy';
  /** Whether the decorator wraps the method without copying its metadata. */
  readonly isBare?: boolean;
  readonly interceptor?: InterceptorKind;
  readonly guard?: true;
}

export interface CallPlan {
  /** Calls with the same `id` have the same keys. */
  readonly id: string;
  /** The second argument. Calls with the same `id` and `note` have identical arguments. */
  readonly note: string;
  /** What the method does in its first runs. Later runs succeed. `stalls` makes a layer with a timeout give up. */
  readonly runs: readonly ('fails' | 'stalls')[];
}

export interface Scenario {
  readonly host: 'provider' | 'handler' | 'serverless handler';
  /** The decorators of the method, from top to bottom. */
  readonly stack: readonly Layer[];
  readonly result: ResultKind;
  /** The async context in which a provider's Observable is subscribed, or its iterable is iterated. */
  readonly consumedIn: 'the context of the call' | 'another context';
  /** Callers pass two arguments. Decorators may add the others. */
  readonly parameters: 2 | 4;
  readonly heritage: 'own' | 'inherited' | 'called through super';
  readonly instrument: 'none' | 'bare Proxy' | 'tracer';
  readonly hasPrivateMember: boolean;
  readonly calls: readonly CallPlan[];
}

const isOneOf = (list: readonly unknown[], value: unknown): boolean => list.includes(value);

export const usesArguments = ({ lock }: Layer): boolean => isOneOf(KEYS_OF_ARGUMENTS, lock);
export const isIterated = ({ result }: Scenario): boolean => isOneOf(ITERABLES, result);
export const isInterceptor = ({ interceptor }: Layer): boolean => interceptor !== undefined;
export const isGuard = ({ guard }: Layer): boolean => guard !== undefined;
export const isLock = ({ lock }: Layer): boolean => lock !== undefined;

/** Whether the layer is a decorator or an interceptor of one of these kinds. */
export function is(...kinds: readonly (DecoratorKind | InterceptorKind)[]): (layer: Layer) => boolean {
  return ({ decorator, interceptor }) => isOneOf(kinds, decorator ?? interceptor);
}

/** Whether the layer is a decorator that returns a promise of its own. */
export function isAsync(layer: Layer): boolean {
  return layer.decorator !== undefined && is('awaits', 'times out', ...RETRIES, ...WAITS)(layer);
}

/** Whether a layer that matches `upper` is above one that matches `lower`. */
export function isAbove(stack: readonly Layer[], upper: (layer: Layer) => boolean, lower: typeof upper): boolean {
  return stack.some(upper) && stack.findIndex(upper) < stack.findLastIndex(lower);
}

export function positionsOf(stack: readonly Layer[], matches: (layer: Layer, index: number) => boolean): number[] {
  return stack.flatMap((layer, index) => (matches(layer, index) ? index : []));
}

/** The layers in the order in which a call reaches them. See "When the lock is acquired" in the manual. */
export function stepsOf({ host, stack }: Scenario): readonly Layer[] {
  if (host === 'provider') return stack;

  const lowestLock = stack.findLastIndex(isLock);
  return [
    ...stack.slice(lowestLock).filter(isInterceptor).reverse(),
    ...stack.filter((layer) => isLock(layer) && !usesArguments(layer)),
    ...stack.slice(0, lowestLock).filter(isInterceptor).reverse(),
    ...stack.filter((layer) => layer.decorator !== undefined || usesArguments(layer)),
  ];
}

/** By default, fast-check also creates objects without a prototype, which clutter a counterexample. */
const record = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record<T>(model, { noNullPrototype: true });

const wrapsBy = fc.constantFrom('function', 'Proxy');
const decorators = (...kinds: DecoratorKind[]) => record<Layer>({ decorator: fc.constantFrom(...kinds), wrapsBy });
const interceptors = (...kinds: InterceptorKind[]) => record<Layer>({ interceptor: fc.constantFrom(...kinds) });
const guards = fc.constant<Layer>({ guard: true });
const bareWrappers = record<Layer>({ decorator: fc.constant('passes on'), wrapsBy, isBare: fc.constant(true) });

function stacksOf(keys: readonly KeyKind[], neighbour: fc.Arbitrary<Layer>): fc.Arbitrary<Layer[]> {
  const lock = record<Layer>({ lock: fc.constantFrom(...keys) });
  const neighbours = fc.array(neighbour, { maxLength: 3 });
  const secondLock = fc.option(fc.tuple(lock, neighbours), { nil: [], freq: 2 });

  return fc.tuple(neighbours, lock, neighbours, secondLock).map((parts) => parts.flat(2));
}

function scenariosOf(
  hosts: readonly Scenario['host'][],
  stack: fc.Arbitrary<Layer[]>,
  results: readonly ResultKind[],
): fc.Arbitrary<Scenario> {
  const call = record<CallPlan>({
    id: fc.constantFrom('a', 'a', 'b'),
    note: fc.constantFrom('usual', 'usual', 'special'),
    runs: fc.array(fc.constantFrom('fails', 'stalls'), { maxLength: 2 }),
  });

  return record<Scenario>({
    host: fc.constantFrom(...hosts),
    stack,
    result: fc.constantFrom(...results),
    consumedIn: fc.constantFrom('the context of the call', 'another context'),
    parameters: fc.constantFrom(2, 4),
    heritage: fc.constantFrom('own', 'inherited', 'called through super'),
    instrument: fc.constantFrom('none', 'bare Proxy', 'tracer'),
    hasPrivateMember: fc.boolean(),
    calls: fc.array(call, { minLength: 2, maxLength: 4 }),
  }).filter(worksWithoutLocks);
}

/** Leaves out apps that are broken, or whose outcome is a matter of chance, with or without `@WithLock()`. */
function worksWithoutLocks({ host, stack, result, parameters, heritage, ...scenario }: Scenario): boolean {
  const count = (kind: DecoratorKind | InterceptorKind): number => stack.filter(is(kind)).length;
  const hasWork = result === 'function' || result === 'procedure';
  const abandonsRuns = count('times out') + count('calls twice') > 0;

  const flaws = [
    scenario.hasPrivateMember && scenario.instrument === 'bare Proxy',
    // An overriding method does not inherit the route.
    host !== 'provider' && heritage === 'called through super',
    hasWork && count('does the work') === 0,
    result === 'own response' && abandonsRuns,
    count('times out') + count('calls twice') > 1,
    count('calls twice') > 0 && scenario.calls.some(({ runs }) => runs.length > 0),
    count('fills in') + count('names its parameters') > 0 && parameters < 4,
  ];
  return !flaws.includes(true);
}

const KEYS_OF_CALL = ['constant', ...KEYS_OF_ARGUMENTS] as const;
const HANDLERS = ['handler', 'serverless handler'] as const;

export const providers = scenariosOf(['provider'], stacksOf(KEYS_OF_CALL, decorators(...DECORATORS)), [
  ...PROMISES,
  ...ITERABLES,
  'observable',
]);

export const handlers = scenariosOf(
  HANDLERS,
  stacksOf(
    [...KEYS_OF_CALL, ...KEYS_OF_REQUEST],
    fc.oneof(
      { arbitrary: decorators(...DECORATORS), weight: 5 },
      { arbitrary: interceptors(...INTERCEPTORS), weight: 4 },
      { arbitrary: guards, weight: 1 },
    ),
  ),
  [...PROMISES, 'observable', ...RESPONSES],
);

/** Retries, timeouts and queues put a request through the most states. `handlers` rarely draws several together. */
export const retriedHandlers = scenariosOf(
  ['serverless handler'],
  stacksOf(
    ['argument', 'function of arguments', 'request'],
    fc.oneof(
      decorators(...RETRIES),
      decorators('times out', ...QUEUES),
      interceptors('retries', 'times out', ...QUEUES),
    ),
  ),
  ['async', 'observable'],
).filter(({ stack, calls }) => stack.some(is(...RETRIES)) && calls.some(({ runs }) => runs.length > 0));

/** A bare wrapper can hide a lock from Nest. Its calls are then direct calls, which have no request. */
export const handlersWithBareWrappers = scenariosOf(
  ['serverless handler'],
  stacksOf(
    KEYS_OF_CALL,
    fc.oneof(guards, bareWrappers, fc.oneof(decorators('awaits'), interceptors('sets the context'))),
  ),
  PROMISES,
).filter(({ stack }) => stack.some(isGuard) && stack.some(({ isBare }) => isBare));
