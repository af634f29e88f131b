/*
 * One check for each internal in ../reflection/internals.ts, which detects that a release has changed it.
 *
 * A check must never raise a false alarm, although a package may be absent, old, mocked or minified. So a missing key
 * or member proves nothing by itself. Each check also needs a *witness*: something else that the package always defines
 * along with it. The optional packages are never imported.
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
import { ApplicationConfig, ContextIdFactory } from '@nestjs/core';
import { ENTITY_MANAGER_MEMBERS, TRANSACTION_HOST_MEMBERS } from '../diagnostics/transactions.js';
import { consumersOf } from '../messages/consumers.js';
import * as callbacks from '../reflection/callbacks.js';
import { coreModuleOf } from '../reflection/discovery.js';
import type { InternalName } from '../reflection/internals.js';
import * as metadata from '../reflection/nest-metadata.js';
import type { Method } from '../reflection/replacement.js';
import * as schedule from '../reflection/schedule-metadata.js';
import { ownKeysOf, type MarkedMethod, type MetadataIndex } from './metadata-index.js';

/** Whether the internal has changed. */
type ChangeCheck = (app: MetadataIndex) => boolean;

/** For an internal whose change cannot be detected from the app's modules. The code that uses it checks it instead. */
const CHECKED_WHERE_USED: ChangeCheck = () => false;

// Members of @nestjs/core

function moduleLacks(member: string): ChangeCheck {
  return ({ modules }) => modules.size > 0 && ![...modules.values()].some((module) => member in module);
}

function wrapperLacks(member: string): ChangeCheck {
  return ({ modules }) => {
    const [module] = modules.values();
    // Every module provides its own class first.
    const [wrapper] = module?.providers.values() ?? [];
    return wrapper !== undefined && !(member in wrapper);
  };
}

function configLacks(member: string): ChangeCheck {
  return () => !(member in ApplicationConfig.prototype);
}

/** Detects Nest 12 or later, so that checks can skip the internals that Nest 10 and 11 may not have. */
function hasPreRequestHooks(): boolean {
  return 'registerPreRequestHook' in ApplicationConfig.prototype;
}

function consumersLack(consumer: 'guardsConsumer' | 'interceptorsConsumer', method?: string): ChangeCheck {
  return (app) => {
    const found = consumersOf(app.modules)[consumer];
    const isMissing = method === undefined ? found === undefined : found !== undefined && !(method in found);
    return isMissing && app.getsMessages();
  };
}

// Metadata of @nestjs/common. These checks apply a public decorator to a dummy class, and read its metadata back.

interface Probe {
  readonly type: object;
  readonly method: object;
}

const PROBED = 'handle';

/**
 * Applies a decorator to a dummy class, and returns the class and its method. Returns `undefined` if the decorator
 * wrote no metadata at all, which means that a test has mocked it.
 */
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

/** Returns a check that applies a decorator, and reports a change if `reads` does not find the expected metadata. */
function misreads(
  ...[create, on, reads]: [...Parameters<typeof probe>, reads: (probe: Probe) => boolean]
): ChangeCheck {
  return () => {
    const probed = probe(create, on);
    return probed !== undefined && !reads(probed);
  };
}

function misreadsParameter(
  create: () => ParameterDecorator,
  reads: (kind: string, parameter: metadata.MethodParameter) => boolean,
): ChangeCheck {
  return misreads(create, 'parameter', ({ type }) =>
    metadata.parametersOf(type, PROBED).some((each) => reads(...each)),
  );
}

function misreadsKey(create: () => MethodDecorator, key: string): ChangeCheck {
  return misreads(create, 'method', ({ method }) => Reflect.hasMetadata(key, method));
}

/** A dummy function that Nest's decorators accept as an interceptor, a pipe, a filter or a parameter factory. */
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

/**
 * Detects that the metadata `key` was renamed. One decorator writes both `witness` and `key`, so they should appear
 * together. Another library may write only `witness`, so a single method with `key` is enough to pass.
 */
function lacksCompanionKey(witness: string, key: string): ChangeCheck {
  return (app) => app.methodsWith(witness).length > 0 && app.methodsWith(key).length === 0;
}

const PATTERN_EXTRAS = 'microservices:pattern_extras';
const GATEWAY_OPTIONS = 'websockets:gateway_options';
const RESOLVER_NAME = 'graphql:resolver_name';
const REQUEST_HANDLER = 1;

/**
 * True if a GraphQL resolver class or operation has the `RESOLVER_NAME` key, even with no value. It should then have
 * `RESOLVER_TYPE` too. Field resolvers are ignored: they have no type of their own, and `@nestjs/graphql` 14.2 writes
 * none for their class if its `@Resolver()` has no name.
 */
function hasResolvers(app: MetadataIndex): boolean {
  const isOperation = ({ keys }: MarkedMethod): boolean => !keys.includes(metadata.FIELD_RESOLVER);
  return app.methodsWith(RESOLVER_NAME).some(isOperation) || app.classesWith(RESOLVER_NAME).length > 0;
}

/** True if the method's metadata for `key` is `true`, as Nest's flags are. This package's own flags are ignored. */
function isFlag(key: unknown, { method }: MarkedMethod): boolean {
  return !String(key).includes('nestjs-redis-lock') && Reflect.getMetadata(key, method) === true;
}

/**
 * Detects that the flag of `@SubscribeMessage()` was renamed: a gateway method has a message name and some flag, but no
 * method has the flag that we know.
 */
function hasUnknownMessageMark(app: MetadataIndex): boolean {
  const isHandler = (each: MarkedMethod): boolean =>
    Reflect.hasMetadata(GATEWAY_OPTIONS, each.type) && each.keys.some((key) => isFlag(key, each));
  return app.methodsWith('message').some(isHandler) && app.methodsWith(metadata.SOCKET_MESSAGE).length === 0;
}

/**
 * Detects that the flag of `@ResolveReference()` was renamed. The decorator writes nothing else, so this looks for an
 * unknown flag on a resolver method with the conventional name `resolveReference`.
 */
function hasUnknownReferenceMark(app: MetadataIndex): boolean {
  const resolvesReferences = (each: MarkedMethod): boolean =>
    each.name === 'resolveReference' &&
    Reflect.hasMetadata(RESOLVER_NAME, each.type) &&
    !each.keys.includes(RESOLVER_NAME) &&
    each.keys.some((key) => isFlag(key, each));
  const isUnknown = (methods: readonly MarkedMethod[]): boolean => methods.some(resolvesReferences);
  return app.methodsWith(metadata.REFERENCE_RESOLVER).length === 0 && [...app.methodsByKey.values()].some(isUnknown);
}

/** The names of a class in a package, and of the module that provides it. */
type Provider = readonly [name: string, moduleName: string];

const SCHEDULE_ACCESSOR: Provider = ['SchedulerMetadataAccessor', 'ScheduleModule'];
const SCHEDULE_REGISTRY: Provider = ['SchedulerRegistry', 'ScheduleModule'];
const EVENTS_ACCESSOR: Provider = ['EventsMetadataAccessor', 'EventEmitterModule'];
const EVENT_BUS: Provider = ['EventBus', 'CqrsModule'];
/** Both `@nestjs/bull` and `@nestjs/bullmq` have these names. */
const QUEUE_ACCESSOR: Provider = ['BullMetadataAccessor', 'BullModule'];

/** Detects a renamed `@EventsHandler()` key: the CQRS `EventBus` finds events on a class that lacks the known key. */
function hasUnknownEventsHandler(app: MetadataIndex): boolean {
  const [bus] = app.providersNamed(...EVENT_BUS);
  if (bus === undefined) return false;

  const { reflectEvents } = bus.prototype as { reflectEvents?: (type: object) => unknown };
  return app.classes.some(
    (type) => !Reflect.hasMetadata(callbacks.EVENTS_HANDLER, type) && Array.isArray(reflectEvents?.(type)),
  );
}

/**
 * Detects that a package no longer reads its metadata from `key`. Several packages read metadata through an *accessor*,
 * a provider with a `Reflector`. The check calls the accessor's `method` with a fake reflector, which records the keys
 * that it is asked for.
 *
 * @param witness - a member that tells two packages apart whose accessors have the same names.
 */
function readsOtherKey(accessor: Provider, method: string, key: string, witness = method): ChangeCheck {
  return (app) => {
    const asked: unknown[] = [];
    const reflector = { get: (each: unknown) => void asked.push(each) };

    for (const { prototype } of app.providersNamed(...accessor)) {
      const instance = Object.create(prototype, { reflector: { value: reflector } }) as Record<string, Method>;
      if (witness in instance) instance[method]?.(ENHANCER);
    }
    return asked.length > 0 && !asked.includes(key);
  };
}

function scheduleTypeOf({ method }: MarkedMethod): unknown {
  return Reflect.getMetadata(schedule.SCHEDULER_TYPE, method);
}

/**
 * Returns the methods with schedule options under `key`, except those the app disabled by clearing `SCHEDULER_TYPE`.
 */
function scheduledWith(app: MetadataIndex, key: string): readonly MarkedMethod[] {
  return app.methodsWith(key).filter((each) => (scheduleTypeOf(each) ?? false) !== false);
}

function misreadsSchedule(reader: string, key: string, field: string): ChangeCheck {
  const lacksField = ({ method }: MarkedMethod): boolean => !(field in Object(Reflect.getMetadata(key, method)));
  return (app) => {
    const methods = scheduledWith(app, key);
    return readsOtherKey(SCHEDULE_ACCESSOR, reader, key)(app) || (methods.length > 0 && methods.every(lacksField));
  };
}

/**
 * Detects a renamed options token: `ScheduleModule` provides its options, but not under the token that we know.
 * `@nestjs/schedule` 4.0 has no options at all, so it passes.
 */
function hasOptionsUnderOtherToken(app: MetadataIndex): boolean {
  const hasSwitches = (options: unknown): boolean =>
    Object.values(schedule.SWITCHES).every((name) => typeof Reflect.get(Object(options), name) === 'boolean');

  return app
    .providersNamed(...SCHEDULE_ACCESSOR)
    .some(
      ({ module: { providers } }) =>
        !providers.has(schedule.OPTIONS_TOKEN) && [...providers.values()].some(({ instance }) => hasSwitches(instance)),
    );
}

/**
 * Detects a renamed member: the provider class called `name` has the `witness` member, which identifies the library,
 * but lacks exactly one of `members`.
 */
function lacksOneOf(members: readonly string[], witness: string, name: string): ChangeCheck {
  const lacksOne = (prototype: object): boolean => members.filter((member) => !(member in prototype)).length === 1;
  return (app) => app.providersNamed(name).some(({ prototype }) => witness in prototype && lacksOne(prototype));
}

export const CHANGE_CHECKS: Readonly<Record<InternalName, ChangeCheck>> = {
  'Module.providers': moduleLacks('providers'),
  'Module.controllers': moduleLacks('controllers'),
  'Module.exports': moduleLacks('exports'),
  'Module.metatype': moduleLacks('metatype'),
  'InstanceWrapper.instance': wrapperLacks('instance'),
  'InstanceWrapper.metatype': wrapperLacks('metatype'),
  'InstanceWrapper.isDependencyTreeStatic()': wrapperLacks('isDependencyTreeStatic'),
  'InstanceWrapper.isNotMetatype': wrapperLacks('isNotMetatype'),
  'InstanceWrapper.getInstanceByContextId()': wrapperLacks('getInstanceByContextId'),

  'Module.addProvider()': moduleLacks('addProvider'),
  'InstanceWrapper.hierarchyLevel': (app) => hasPreRequestHooks() && wrapperLacks('hierarchyLevel')(app),

  // Check the provider rather than its instance, which a standalone app on Nest 10.0 does not have.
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
  'KafkaContext.getHeartbeat()': CHECKED_WHERE_USED,
  'the heartbeat() of eachMessage': CHECKED_WHERE_USED,

  "the metadata 'path'": misreadsKey(() => Get(), metadata.PATH),
  "the metadata 'method'": misreadsKey(() => Get(), metadata.METHOD),
  "the metadata '__interceptors__'": misreads(
    () => UseInterceptors(ENHANCER),
    'method',
    ({ method }) => metadata.interceptorsOf(method).includes(ENHANCER),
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
    const isUnknown = ({ method }: MarkedMethod): boolean =>
      !known.includes(Reflect.getMetadata(metadata.MESSAGE_KIND, method));
    return (
      lacksCompanionKey(PATTERN_EXTRAS, metadata.MESSAGE_KIND)(app) ||
      app.methodsWith(metadata.MESSAGE_KIND).some(isUnknown)
    );
  },
  RpcParamtype: CHECKED_WHERE_USED,
  "the metadata 'websockets:is_gateway'": (app) =>
    app.classesWith(GATEWAY_OPTIONS).length > 0 && app.classesWith(metadata.GATEWAY).length === 0,
  "the metadata 'websockets:message_mapping'": hasUnknownMessageMark,
  WsParamtype: CHECKED_WHERE_USED,
  "the metadata 'graphql:resolver_type'": (app) =>
    hasResolvers(app) &&
    app.methodsWith(metadata.RESOLVER_TYPE).length === 0 &&
    app.classesWith(metadata.RESOLVER_TYPE).length === 0,
  "the metadata 'graphql:resolve_property'": lacksCompanionKey(
    'graphql:field_resolver_middleware',
    metadata.FIELD_RESOLVER,
  ),
  "the metadata 'graphql:resolve_reference'": hasUnknownReferenceMark,
  GqlParamtype: CHECKED_WHERE_USED,

  'TcpSocket.netSocket': CHECKED_WHERE_USED,

  "the metadata 'SCHEDULER_TYPE'": readsOtherKey(SCHEDULE_ACCESSOR, 'getSchedulerType', schedule.SCHEDULER_TYPE),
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
    app
      .providersNamed(...SCHEDULE_REGISTRY)
      .some(({ prototype }) => 'doesExist' in prototype && !schedule.REGISTRY_LISTS.every((list) => list in prototype)),
  'the context and the schedule of a CronJob': CHECKED_WHERE_USED,

  "the metadata 'EVENT_LISTENER_METADATA'": readsOtherKey(
    EVENTS_ACCESSOR,
    'getEventHandlerMetadata',
    callbacks.EVENT_LISTENER,
  ),
  "the metadata '__eventsHandler__'": hasUnknownEventsHandler,
  "the metadata 'bullmq:processor_metadata'": readsOtherKey(
    QUEUE_ACCESSOR,
    'isProcessor',
    callbacks.BULLMQ_PROCESSOR,
    'getWorkerOptionsMetadata',
  ),
  "the metadata 'bullmq:worker_events_metadata'": readsOtherKey(
    QUEUE_ACCESSOR,
    'getOnWorkerEventMetadata',
    callbacks.BULLMQ_WORKER_LISTENER,
  ),
  "the metadata 'bullmq:queue_events_metadata'": readsOtherKey(
    QUEUE_ACCESSOR,
    'getOnQueueEventMetadata',
    callbacks.BULLMQ_QUEUE_LISTENER,
  ),
  "the metadata 'bull:module_queue_process'": readsOtherKey(
    QUEUE_ACCESSOR,
    'isProcessor',
    callbacks.BULL_PROCESSOR,
    'isQueueComponent',
  ),
  "the metadata 'bull:module_on_queue_event'": readsOtherKey(QUEUE_ACCESSOR, 'isListener', callbacks.BULL_LISTENER),

  'TransactionHost.withTransaction()': lacksOneOf(TRANSACTION_HOST_MEMBERS, 'withoutTransaction', 'TransactionHost'),
  'EntityManager.getContext()': lacksOneOf([...ENTITY_MANAGER_MEMBERS, 'getContext'], 'getUnitOfWork', 'EntityManager'),
};
