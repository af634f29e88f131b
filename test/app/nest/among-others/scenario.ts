// What the test draws: a method, the neighbours of its locks, and its callers.
import fc from 'fast-check';

const KEYS_OF_ARGUMENTS = ['argument', 'function of arguments'] as const;
const KEYS_OF_REQUEST = ['request', 'function of request'] as const;

const DECORATORS = [
  'passes on',
  'awaits',
  'appends',
  'prepends',
  'changes',
  'fills in',
  'copies',
  'names its parameters',
  'retries',
  'queues',
  'locks',
] as const;
const INTERCEPTORS = ['retries', 'times out', 'queues', 'locks', 'calls twice', 'does the work'] as const;

const PROMISES = ['async', 'promise', 'lazy query'] as const;
const ITERABLES = ['generator', 'iterable'] as const;
/** Their work continues after the method has returned. */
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
  readonly interceptor?: InterceptorKind;
}

export interface CallPlan {
  /** Calls with the same `id` have the same keys. */
  readonly id: string;
  /** What the body does in its first runs. Later runs return. A stall makes an interceptor time out. */
  readonly runs: readonly ('fails' | 'stalls')[];
}

export interface Scenario {
  readonly host: 'provider' | 'handler' | 'serverless handler';
  /** From the top to the bottom. */
  readonly stack: readonly Layer[];
  readonly result: ResultKind;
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
export const isLock = ({ lock }: Layer): boolean => lock !== undefined;

/** Whether the layer is a decorator or an interceptor of one of these kinds. */
export function is(...kinds: readonly (DecoratorKind | InterceptorKind)[]): (layer: Layer) => boolean {
  return ({ decorator, interceptor }) => isOneOf(kinds, decorator ?? interceptor);
}

/** Whether the layer is a decorator that returns a promise of its own. */
export function isAsync(layer: Layer): boolean {
  return layer.decorator !== undefined && is('awaits', 'retries', 'queues', 'locks')(layer);
}

/** Whether a layer that is `upper` stands above one that is `lower`. */
export function isAbove(stack: readonly Layer[], upper: (layer: Layer) => boolean, lower: typeof upper): boolean {
  return stack.some(upper) && stack.findIndex(upper) < stack.findLastIndex(lower);
}

/** Objects of fast-check have no prototype otherwise, which clutters a counterexample. */
const record = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record<T>(model, { noNullPrototype: true });

function stacksOf(keys: readonly KeyKind[], interceptors: readonly fc.Arbitrary<Layer>[]): fc.Arbitrary<Layer[]> {
  const lock = record<Layer>({ lock: fc.constantFrom(...keys) });
  const decorator = record<Layer>({
    decorator: fc.constantFrom(...DECORATORS),
    wrapsBy: fc.constantFrom('function', 'Proxy'),
  });
  const neighbours = fc.array(fc.oneof(decorator, ...interceptors), { maxLength: 3 });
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
    runs: fc.array(fc.constantFrom('fails', 'stalls'), { maxLength: 2 }),
  });

  return record<Scenario>({
    host: fc.constantFrom(...hosts),
    stack,
    result: fc.constantFrom(...results),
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
    // An override is not a route.
    host !== 'provider' && heritage === 'called through super',
    hasWork && count('does the work') === 0,
    result === 'own response' && abandonsRuns,
    count('times out') + count('calls twice') > 1,
    count('calls twice') > 0 && scenario.calls.some(({ runs }) => runs.length > 0),
    count('fills in') + count('names its parameters') > 0 && parameters < 4,
    // The body would not get the argument that says which call it serves.
    count('prepends') > 1,
  ];
  return !flaws.includes(true);
}

export const providers = scenariosOf(['provider'], stacksOf(['constant', ...KEYS_OF_ARGUMENTS], []), [
  ...PROMISES,
  ...ITERABLES,
  'observable',
]);

export const handlers = scenariosOf(
  ['handler', 'serverless handler'],
  stacksOf(
    ['constant', ...KEYS_OF_ARGUMENTS, ...KEYS_OF_REQUEST],
    [record<Layer>({ interceptor: fc.constantFrom(...INTERCEPTORS) })],
  ),
  [...PROMISES, 'observable', ...RESPONSES],
);
