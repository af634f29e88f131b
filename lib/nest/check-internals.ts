/*
 * Notices that an internal from internals.ts has changed.
 *
 * A healthy app must never get an alarm, although a package may be absent, old, mocked or minified. So the absence of
 * something proves nothing, and each sign needs a witness: the package has left one trace, but not the one next to it.
 * The optional packages are never imported.
 */
import {
  Body,
  Catch,
  createParamDecorator,
  Get,
  Headers,
  HttpException,
  Param,
  Query,
  Req,
  Res,
  Sse,
  UseFilters,
  UseInterceptors,
  UsePipes,
} from '@nestjs/common';
import { ApplicationConfig, ContextIdFactory, type ModulesContainer } from '@nestjs/core';
import * as callbacks from './callbacks.js';
import { classesOf, coreModuleOf, methodsOf, type ClassMethod } from './discovery.js';
import { changeError, INTERNALS, warnOfChange, type Feature, type Internal, type InternalName } from './internals.js';
import { consumersOf } from './messages/consumers.js';
import { getsMessages } from './messages/message-handlers.js';
import * as metadata from './nest-metadata.js';
import type { Method } from './replacement.js';
import * as schedule from './schedule-metadata.js';
import { ENTITY_MANAGER_MEMBERS, TRANSACTION_HOST_MEMBERS } from './transactions.js';

/**
 * Call this before anything else reads the modules.
 *
 * @throws {RedisLockOptionsError} when an internal has changed that all locks need.
 */
export function assertInternals(modules: ModulesContainer): void {
  const app = Traces.of(modules);
  const changed = NAMES.find((name) => neededBy(name).includes('locks') && hasChanged(name, app));
  if (changed !== undefined) throw changeError(changed);
}

/**
 * Checks the other internals. Logs each change that the app can do without.
 *
 * @throws {RedisLockOptionsError} when an internal has changed that a feature of the app needs.
 */
export function checkInternals(modules: ModulesContainer, isUsed: (feature: Feature) => boolean): void {
  const app = Traces.of(modules);
  const changed = NAMES.filter((name) => !neededBy(name).includes('locks') && hasChanged(name, app));

  const needed = changed.find((name) => neededBy(name).some(isUsed));
  if (needed !== undefined) throw changeError(needed);
  changed.forEach(warnOfChange);
}

const NAMES = Object.keys(INTERNALS) as InternalName[];

function neededBy(name: InternalName): readonly Feature[] {
  return (INTERNALS[name] as Internal).neededBy ?? [];
}

function hasChanged(name: InternalName, app: Traces): boolean {
  try {
    return SIGNS[name](app);
  } catch {
    // A test may have mocked what the sign reads.
    return false;
  }
}

/** What the signs read of an app. Performance: a large app has thousands of methods, so each list is made only once. */
class Traces {
  static readonly #ofApps = new WeakMap<ModulesContainer, Traces>();

  #classes: readonly object[] | undefined;
  #methodsByKey: ReadonlyMap<unknown, readonly DecoratedMethod[]> | undefined;
  #tokens: readonly object[] | undefined;

  private constructor(readonly modules: ModulesContainer) {}

  static of(modules: ModulesContainer): Traces {
    const traces = Traces.#ofApps.get(modules) ?? new Traces(modules);
    Traces.#ofApps.set(modules, traces);
    return traces;
  }

  classesWith(key: string): readonly object[] {
    return this.classes.filter((type) => Reflect.hasMetadata(key, type));
  }

  get classes(): readonly object[] {
    return (this.#classes ??= [...classesOf(this.modules)]);
  }

  methodsWith(key: unknown): readonly DecoratedMethod[] {
    return this.methodsByKey.get(key) ?? [];
  }

  get methodsByKey(): ReadonlyMap<unknown, readonly DecoratedMethod[]> {
    return (this.#methodsByKey ??= groupByKey(methodsOf(this.modules)));
  }

  /** The prototypes of the classes that are tokens and have these members. A test's override leaves the token alone. */
  providersWith(...members: readonly string[]): readonly object[] {
    this.#tokens ??= [...new Set([...this.modules.values()].flatMap(({ providers }) => [...providers.keys()]))].flatMap(
      (token) => (typeof token === 'function' ? [Object(token.prototype) as object] : []),
    );
    return this.#tokens.filter((prototype) => members.every((member) => member in prototype));
  }

  /** This reads all methods anew, because an app may decorate its handlers late. So a sign asks it last. */
  getsMessages(): boolean {
    return getsMessages([...methodsOf(this.modules)].map(([, , method]) => method));
  }
}

function groupByKey(methods: Iterable<ClassMethod>): ReadonlyMap<unknown, readonly DecoratedMethod[]> {
  const groups = new Map<unknown, DecoratedMethod[]>();
  for (const [owner, name, method] of methods) {
    const keys = name === 'constructor' ? [] : ownKeysOf(method);
    for (const key of keys) {
      const group = groups.get(key) ?? [];
      group.push({ type: owner.constructor, name, method, keys });
      groups.set(key, group);
    }
  }
  return groups;
}

interface DecoratedMethod {
  readonly type: object;
  readonly name: string | symbol;
  readonly method: object;
  readonly keys: readonly unknown[];
}

function ownKeysOf(target: object): readonly unknown[] {
  return Reflect.getOwnMetadataKeys(target) as unknown[];
}

/** Whether the internal has changed. */
type Sign = (app: Traces) => boolean;

/** For an internal that only shows in a call, or after the start. The code that uses it reports the change. */
const SHOWS_IN_USE: Sign = () => false;

// Members of @nestjs/core

function moduleLacks(member: string): Sign {
  return ({ modules }) => modules.size > 0 && ![...modules.values()].some((module) => member in module);
}

function wrapperLacks(member: string): Sign {
  return ({ modules }) => {
    const [module] = modules.values();
    // Every module provides its own class first.
    const [wrapper] = module?.providers.values() ?? [];
    return wrapper !== undefined && !(member in wrapper);
  };
}

function configLacks(member: string): Sign {
  return () => !(member in ApplicationConfig.prototype);
}

/** The witness for what Nest 10 and 11 do not have yet. */
function hasPreRequestHooks(): boolean {
  return 'registerPreRequestHook' in ApplicationConfig.prototype;
}

function consumersLack(consumer: 'guardsConsumer' | 'interceptorsConsumer', method?: string): Sign {
  return (app) => {
    const found = consumersOf(app.modules)[consumer];
    const isMissing = method === undefined ? found === undefined : found !== undefined && !(method in found);
    return isMissing && app.getsMessages();
  };
}

// Metadata of @nestjs/common: its public decorators are applied to a probe, and read back.

interface Probe {
  readonly type: object;
  readonly method: object;
}

const PROBED = 'handle';

/** A decorator that writes nothing at all is the mock of a test. */
function probe(create: () => (...target: any[]) => unknown, on: 'class' | 'method' | 'parameter'): Probe | undefined {
  class Probed {
    [PROBED](): void {}
  }
  const descriptor = Reflect.getOwnPropertyDescriptor(Probed.prototype, PROBED) as { readonly value: object };

  if (on === 'class') create()(Probed);
  else create()(Probed.prototype, PROBED, on === 'method' ? descriptor : 0);

  const written = [ownKeysOf(Probed), ownKeysOf(descriptor.value), Reflect.getOwnMetadataKeys(Probed, PROBED)];
  return written.flat().length === 0 ? undefined : { type: Probed, method: descriptor.value };
}

function misreads(...[create, on, reads]: [...Parameters<typeof probe>, reads: (probe: Probe) => boolean]): Sign {
  return () => {
    const probed = probe(create, on);
    return probed !== undefined && !reads(probed);
  };
}

function misreadsParameter(
  create: () => ParameterDecorator,
  reads: (kind: string, parameter: metadata.MethodParameter) => boolean,
): Sign {
  return misreads(create, 'parameter', ({ type }) =>
    metadata.parametersOf(type, PROBED).some((each) => reads(...each)),
  );
}

function misreadsKey(create: () => MethodDecorator, key: string): Sign {
  return misreads(create, 'method', ({ method }) => Reflect.hasMetadata(key, method));
}

/** Passes as an interceptor, a pipe, a filter and the factory of a parameter. */
const ENHANCER = (): void => undefined;

const KINDS = [
  [() => Req(), metadata.REQUEST],
  [() => Res(), metadata.RESPONSE],
  [() => Body(), metadata.PAYLOAD],
  [() => Query(), metadata.QUERY],
  [() => Param(), metadata.ROUTE_PARAMS],
  [() => Headers(), metadata.HEADERS],
] as const;

// Metadata of the optional packages

/** A decorator writes both keys. Another library may imitate a part of it, so one method with `key` is proof enough. */
function lacksBeside(witness: string, key: string): Sign {
  return (app) => app.methodsWith(witness).length > 0 && app.methodsWith(key).length === 0;
}

const PATTERN_EXTRAS = 'microservices:pattern_extras';
const GATEWAY_OPTIONS = 'websockets:gateway_options';
const RESOLVER_NAME = 'graphql:resolver_name';
const REQUEST_HANDLER = 1;

/** All transports take the numbers of their parameters from `RouteParamtypes`, which ends with this one. */
const LAST_KIND = 15;

function hasUnknownPayload(handlerMark: string): Sign {
  return (app) => {
    const handlers = app.methodsWith(handlerMark);
    const kinds = handlers.flatMap(({ type, name }) => metadata.parametersOf(type, name).map(([kind]) => kind));
    return !kinds.includes(metadata.PAYLOAD) && kinds.some((kind) => Number(kind) > LAST_KIND);
  };
}

/** Whether a class or a method has a name that comes with a type. Some versions leave `@Resolver()` without a name unmarked. */
function hasResolvers(app: Traces): boolean {
  const isOperation = ({ keys }: DecoratedMethod): boolean => !keys.includes(metadata.FIELD_RESOLVER);
  return app.methodsWith(RESOLVER_NAME).some(isOperation) || app.classesWith(RESOLVER_NAME).length > 0;
}

/** `@ResolveReference()` writes a single flag, on a method that usually has its name. */
function hasUnknownReferenceMark(app: Traces): boolean {
  if (!hasResolvers(app) || app.methodsWith(metadata.REFERENCE_RESOLVER).length > 0) return false;

  const isFlagOfReferences = (key: unknown, { name, method, keys }: DecoratedMethod): boolean =>
    /resolve.?reference/iu.test(`${String(name)} ${String(key)}`) &&
    !keys.includes(RESOLVER_NAME) &&
    Reflect.getMetadata(key, method) === true;
  return [...app.methodsByKey].some(([key, methods]) => methods.some((each) => isFlagOfReferences(key, each)));
}

/** `@EventsHandler()` writes the list of its events, and marks each of them. */
function hasUnknownEventsHandler({ classes }: Traces): boolean {
  const isEvent = (value: unknown): boolean =>
    typeof value === 'function' && Reflect.hasOwnMetadata('__event__', value);
  const listsEvents = (type: object): boolean =>
    ownKeysOf(type).some((key) => {
      const value: unknown = Reflect.getOwnMetadata(key, type);
      return key !== 'design:paramtypes' && Array.isArray(value) && value.some(isEvent);
    });

  const handlers = classes.filter((type) => 'handle' in Object((type as { prototype?: unknown }).prototype));
  return handlers.some(listsEvents) && !handlers.some((type) => Reflect.hasMetadata(callbacks.EVENTS_HANDLER, type));
}

/**
 * Several packages read their metadata in an accessor, which is a provider with a `Reflector`. Its method is called with a
 * reflector that only notes the keys.
 *
 * @param accessor - members that only the accessor of this package has.
 */
function readsOtherKey(accessor: readonly string[], method: string, key: string): Sign {
  return (app) => {
    const asked: unknown[] = [];
    const reflector = { get: (each: unknown) => void asked.push(each) };

    for (const prototype of app.providersWith(...accessor, method)) {
      const instance = Object.create(prototype, { reflector: { value: reflector } }) as Record<string, Method>;
      instance[method]?.(ENHANCER);
    }
    return asked.length > 0 && !asked.includes(key);
  };
}

const SCHEDULE_ACCESSOR = ['getSchedulerType', 'getCronMetadata'];
const BULLMQ_ACCESSOR = ['getWorkerOptionsMetadata'];
const BULL_ACCESSOR = ['isQueueComponent'];

/** The type of a method has to name one of the schedules that it has. */
function hasUnknownScheduleType(app: Traces): boolean {
  const optionKeys = [...schedule.DECORATORS.values()].map(([, key]) => key);
  return app.methodsWith(schedule.SCHEDULER_TYPE).some(({ method, keys }) => {
    const [, expected] = schedule.DECORATORS.get(Reflect.getMetadata(schedule.SCHEDULER_TYPE, method)) ?? [];
    return optionKeys.some((key) => keys.includes(key)) && !keys.includes(expected);
  });
}

function misreadsSchedule(reader: string, key: string, field: string): Sign {
  const lacksField = ({ method }: DecoratedMethod): boolean => !(field in Object(Reflect.getMetadata(key, method)));
  return (app) => {
    const methods = app.methodsWith(key);
    return readsOtherKey(SCHEDULE_ACCESSOR, reader, key)(app) || (methods.length > 0 && methods.every(lacksField));
  };
}

/** Version 4.0 has neither the options nor their token. */
function hasOptionsUnderOtherToken(app: Traces): boolean {
  const [accessor] = app.providersWith(...SCHEDULE_ACCESSOR);
  const hasSwitches = (options: unknown): boolean =>
    Object.values(schedule.SWITCHES).every((name) => typeof Reflect.get(Object(options), name) === 'boolean');

  return [...app.modules.values()].some(
    ({ providers }) =>
      accessor !== undefined &&
      providers.has(accessor.constructor) &&
      !providers.has(schedule.OPTIONS_TOKEN) &&
      [...providers.values()].some(({ instance }) => hasSwitches(instance)),
  );
}

/** A class with `witness` has all members but one. */
function lacksOneOf(members: readonly string[], witness: string): Sign {
  return (app) =>
    app.providersWith(witness).some((prototype) => members.filter((member) => !(member in prototype)).length === 1);
}

const SIGNS: Readonly<Record<InternalName, Sign>> = {
  'Module.providers': moduleLacks('providers'),
  'Module.controllers': moduleLacks('controllers'),
  'Module.exports': moduleLacks('exports'),
  'Module.metatype': moduleLacks('metatype'),
  'InstanceWrapper.instance': wrapperLacks('instance'),
  'InstanceWrapper.metatype': wrapperLacks('metatype'),
  'InstanceWrapper.isDependencyTreeStatic()': wrapperLacks('isDependencyTreeStatic'),
  'InstanceWrapper.isNotMetatype': wrapperLacks('isNotMetatype'),

  'Module.addProvider()': moduleLacks('addProvider'),
  'Module.distance': moduleLacks('distance'),
  'InstanceWrapper.hierarchyLevel': (app) => hasPreRequestHooks() && wrapperLacks('hierarchyLevel')(app),

  // In a standalone context of Nest 10.0, the provider exists, but has no instance.
  'the provider ApplicationConfig': ({ modules }) => coreModuleOf(modules)?.providers.has(ApplicationConfig) === false,
  'ApplicationConfig.useGlobalFilters()': configLacks('useGlobalFilters'),
  'ApplicationConfig.getGlobalFilters()': configLacks('getGlobalFilters'),
  'ApplicationConfig.getIoAdapter()': configLacks('getIoAdapter'),

  'ExternalContextCreator.guardsConsumer': consumersLack('guardsConsumer'),
  'ExternalContextCreator.interceptorsConsumer': consumersLack('interceptorsConsumer'),
  'GuardsConsumer.tryActivate()': consumersLack('guardsConsumer', 'tryActivate'),
  'InterceptorsConsumer.intercept()': consumersLack('interceptorsConsumer', 'intercept'),
  'ContextIdFactory.getByRequest()': (app) => !('getByRequest' in ContextIdFactory) && app.getsMessages(),
  'ApplicationConfig.getGlobalPreRequestHooks()': (app) =>
    hasPreRequestHooks() && configLacks('getGlobalPreRequestHooks')(app) && app.getsMessages(),
  'IntrinsicException as the parent of HttpException': (app) =>
    hasPreRequestHooks() && Reflect.getPrototypeOf(HttpException) === Error && app.getsMessages(),
  'KafkaContext.getHeartbeat()': SHOWS_IN_USE,
  'the heartbeat() of eachMessage': SHOWS_IN_USE,

  "the metadata 'path'": misreadsKey(() => Get(), metadata.PATH),
  "the metadata 'method'": misreadsKey(() => Get(), metadata.METHOD),
  "the metadata '__interceptors__'": misreads(
    () => UseInterceptors(ENHANCER),
    'method',
    ({ method }) => metadata.interceptorsOf(method)[0] === ENHANCER,
  ),
  "the metadata '__routeArguments__'": misreadsParameter(
    () => createParamDecorator(ENHANCER)(),
    (_, { factory, index }) => factory !== undefined && index === 0,
  ),
  RouteParamtypes: (app) => KINDS.some(([create, ours]) => misreadsParameter(create, (kind) => kind === ours)(app)),
  "the fields 'data' and 'pipes' of a parameter": misreadsParameter(
    () => Param('id', ENHANCER as never),
    (_, { data, pipes }) => data === 'id' && pipes?.includes(ENHANCER) === true,
  ),
  "the metadata '__pipes__'": misreadsKey(() => UsePipes(ENHANCER), metadata.PIPES),
  "the metadata '__responsePassthrough__'": misreads(
    () => Res({ passthrough: true }),
    'parameter',
    ({ type }) => !metadata.sendsOwnResponse(type, PROBED),
  ),
  "the metadata '__sse__'": misreads(
    () => Sse(),
    'method',
    ({ method }) => metadata.isEventStream(method),
  ),
  "the metadata '__exceptionFilters__'": misreadsKey(() => UseFilters(ENHANCER), metadata.FILTERS),
  "the metadata '__filterCatchExceptions__'": misreads(
    () => Catch(RangeError),
    'class',
    ({ type }) => metadata.getMetadataList(type, metadata.CAUGHT_CLASSES)[0] === RangeError,
  ),
  "the metadata 'microservices:pattern'": (app) =>
    app.methodsWith(PATTERN_EXTRAS).length > 0 &&
    !app
      .methodsWith(metadata.MESSAGE_PATTERN)
      .some(({ method }) => Array.isArray(Reflect.getMetadata(metadata.MESSAGE_PATTERN, method))),
  "the metadata 'microservices:handler_type'": (app) => {
    const known: readonly unknown[] = [REQUEST_HANDLER, metadata.EVENT_HANDLER];
    const isUnknown = ({ method }: DecoratedMethod): boolean =>
      !known.includes(Reflect.getMetadata(metadata.MESSAGE_KIND, method));
    return (
      lacksBeside(PATTERN_EXTRAS, metadata.MESSAGE_KIND)(app) || app.methodsWith(metadata.MESSAGE_KIND).some(isUnknown)
    );
  },
  RpcParamtype: hasUnknownPayload(metadata.MESSAGE_PATTERN),
  "the metadata 'websockets:is_gateway'": (app) =>
    app.classesWith(GATEWAY_OPTIONS).length > 0 && app.classesWith(metadata.GATEWAY).length === 0,
  "the metadata 'websockets:message_mapping'": (app) =>
    app.methodsWith('message').some(({ type }) => Reflect.hasMetadata(GATEWAY_OPTIONS, type)) &&
    app.methodsWith(metadata.SOCKET_MESSAGE).length === 0,
  WsParamtype: hasUnknownPayload(metadata.SOCKET_MESSAGE),
  "the metadata 'graphql:resolver_type'": (app) =>
    hasResolvers(app) &&
    app.methodsWith(metadata.RESOLVER_TYPE).length === 0 &&
    app.classesWith(metadata.RESOLVER_TYPE).length === 0,
  "the metadata 'graphql:resolve_property'": lacksBeside('graphql:field_resolver_middleware', metadata.FIELD_RESOLVER),
  "the metadata 'graphql:resolve_reference'": hasUnknownReferenceMark,
  GqlParamtype: hasUnknownPayload(RESOLVER_NAME),

  'TcpSocket.netSocket': SHOWS_IN_USE,

  "the metadata 'SCHEDULER_TYPE'": (app) =>
    readsOtherKey(SCHEDULE_ACCESSOR, 'getSchedulerType', schedule.SCHEDULER_TYPE)(app) || hasUnknownScheduleType(app),
  "the metadata 'SCHEDULE_CRON_OPTIONS'": misreadsSchedule('getCronMetadata', schedule.CRON_OPTIONS, 'cronTime'),
  "the metadata 'SCHEDULE_INTERVAL_OPTIONS'": misreadsSchedule(
    'getIntervalMetadata',
    schedule.INTERVAL_OPTIONS,
    'timeout',
  ),
  "the metadata 'SCHEDULE_TIMEOUT_OPTIONS'": misreadsSchedule(
    'getTimeoutMetadata',
    schedule.TIMEOUT_OPTIONS,
    'timeout',
  ),
  "the metadata 'SCHEDULER_NAME'": readsOtherKey(SCHEDULE_ACCESSOR, 'getSchedulerName', schedule.SCHEDULER_NAME),
  "the token 'SCHEDULE_MODULE_OPTIONS'": hasOptionsUnderOtherToken,
  'the lists of SchedulerRegistry': (app) =>
    app.providersWith('doesExist', 'addCronJob').length > 0 &&
    app.providersWith(...schedule.REGISTRY_LISTS).length === 0,
  'the context and the schedule of a CronJob': SHOWS_IN_USE,

  "the metadata 'EVENT_LISTENER_METADATA'": readsOtherKey([], 'getEventHandlerMetadata', callbacks.EVENT_LISTENER),
  "the metadata '__eventsHandler__'": hasUnknownEventsHandler,
  "the metadata 'bullmq:processor_metadata'": readsOtherKey(BULLMQ_ACCESSOR, 'isProcessor', callbacks.BULLMQ_PROCESSOR),
  "the metadata 'bullmq:worker_events_metadata'": readsOtherKey(
    BULLMQ_ACCESSOR,
    'getOnWorkerEventMetadata',
    callbacks.BULLMQ_WORKER_LISTENER,
  ),
  "the metadata 'bullmq:queue_events_metadata'": readsOtherKey(
    BULLMQ_ACCESSOR,
    'getOnQueueEventMetadata',
    callbacks.BULLMQ_QUEUE_LISTENER,
  ),
  "the metadata 'bull:module_queue_process'": readsOtherKey(BULL_ACCESSOR, 'isProcessor', callbacks.BULL_PROCESSOR),
  "the metadata 'bull:module_on_queue_event'": readsOtherKey(BULL_ACCESSOR, 'isListener', callbacks.BULL_LISTENER),

  'TransactionHost.withTransaction()': lacksOneOf(TRANSACTION_HOST_MEMBERS, 'withoutTransaction'),
  'EntityManager.getContext()': lacksOneOf([...ENTITY_MANAGER_MEMBERS, 'getContext'], 'getUnitOfWork'),
};
