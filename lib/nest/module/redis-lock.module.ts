import { Module, type DynamicModule } from '@nestjs/common';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { DurationSetting, InputOf } from '../../api/interfaces/duration.interface.js';
import type {
  RedisLockModuleAsyncOptionsInput,
  RedisLockModuleExtras,
  RedisLockModuleOptionsInput,
} from '../../api/interfaces/module-options.interface.js';
import { copyModuleOptions, type ResolvedOptions } from '../../locks/options/module-options.js';
import { clientFactoryFor } from '../../locks/stores/connection/client-factory.js';
import type { RedisEndpoint } from '../../locks/stores/connection/endpoint.js';
import { MemoryServer } from '../../locks/stores/memory/memory-server.js';
import { MemoryStore } from '../../locks/stores/memory/memory-store.js';
import { majorityOf } from '../../locks/stores/quorum/broadcast.js';
import { QuorumStore } from '../../locks/stores/quorum/quorum-store.js';
import { ClusterClientFactory } from '../../locks/stores/redis/cluster/cluster-client-factory.js';
import { RedisStore } from '../../locks/stores/redis/redis-store.js';
import { SingleTimerClock } from '../../util/time/single-timer-clock.js';
import type { EventPublisher } from '../events/event-publisher.js';
import { lockLog } from '../events/redis-lock.logger.js';
import { serverLog, type Member } from '../events/server-log.js';
import { BaseLockModule } from './redis-lock.module-base.js';
import { assertOptions, withLockService, type BackendFactory } from './redis-lock.providers.js';

/**
 * Creates the store for the `connection` option: memory, one Redis (also behind Sentinels or as a Cluster), or a
 * quorum.
 */
const backend: BackendFactory = (options, events) => {
  const { endpoint, keyPrefix } = options;
  const clock = new SingleTimerClock();

  if (endpoint.kind === 'memory') {
    lockLog.inMemory();
    return { store: new MemoryStore(MemoryServer.ofProcess(clock), keyPrefix), clock };
  }
  if (endpoint.kind !== 'quorum') return { store: createRedisStore(endpoint, options, events), clock };

  const hasMajority = (): boolean => nodes.filter(({ trouble }) => trouble === undefined).length >= majorityOf(nodes);
  const nodes = endpoint.nodes.map((node, index, { length }) =>
    createRedisStore(node, options, events, { name: `${index + 1} of ${length}`, hasMajority }),
  );
  return { store: new QuorumStore({ nodes, clock, random: Math.random, onDuplicate: serverLog.hasDuplicate }), clock };
};

/** @param member - only given for a server of a quorum. */
function createRedisStore(
  endpoint: RedisEndpoint,
  { keyPrefix, commandTimeout, minReplicas }: ResolvedOptions,
  events: EventPublisher,
  member?: Member,
): RedisStore {
  const store: RedisStore = new RedisStore({
    clients: endpoint.kind === 'cluster' ? new ClusterClientFactory(endpoint) : clientFactoryFor(endpoint),
    keyPrefix,
    commandTimeout,
    minReplicas,
    isOfQuorum: member !== undefined,
    onOutage: (error) => {
      if (error === undefined) serverLog.outageOver(member, store.trouble !== undefined);
      else serverLog.outage(error, member);
      events.outage(error, member?.name);
    },
    onRefusal: (error) => {
      if (error === undefined) serverLog.grants(member);
      else serverLog.refuses(error, member);
    },
    onUnusableKey: serverLog.unusableKey,
    onEviction: serverLog.evicts,
  });
  return store;
}

/**
 * Provides `RedisLockService`, and everything `@WithLock()` needs.
 *
 * The app starts even if Redis is down.
 *
 * @publicApi
 */
@Module({})
export class RedisLockModule extends BaseLockModule {
  /**
   * Registers a lock service. Import it once per `name`, in the root module.
   *
   * @example
   * ```ts
   * import { RedisLockModule } from 'nestjs-redis-lock';
   * ```
   * > ```ts
   * >@Module({
   * >   imports: [RedisLockModule.forRoot({ connection: 'redis://localhost:6379' })],
   * > })
   * > export class AppModule {}
   * > ```
   *
   * @param options - checked when the app starts. Values may be strings, such as environment variables.
   * @throws {RedisLockOptionsError} when an option is invalid, or two modules have the same name.
   */
  static override forRoot<Text extends string = never>(
    options: RedisLockModuleOptionsInput<DurationSetting<Text>> & InputOf<RedisLockModuleExtras> = {},
  ): DynamicModule {
    assertOptions(options);
    return withLockService(super.forRoot(copyModuleOptions(options)), options, backend);
  }

  /**
   * Registers a lock service whose options come from a factory, a class or an existing provider.
   *
   * @example
   * ```ts
   * import { RedisLockModule } from 'nestjs-redis-lock';
   * ```
   * > ```ts
   * >@Module({
   * >   imports: [
   * >     ConfigModule.forRoot({ isGlobal: true }),
   * >     RedisLockModule.forRootAsync({
   * >       inject: [ConfigService],
   * >       useFactory: (config: ConfigService) => ({
   * >         connection: config.getOrThrow<string>('REDIS_URL'),
   * >       }),
   * >     }),
   * >   ],
   * > })
   * > export class AppModule {}
   * > ```
   *
   * @param options - the source of the options. Of the module's own options, only `name` and `isGlobal` belong here.
   * @throws {RedisLockOptionsError} when an option is invalid, or two modules have the same name.
   */
  static override forRootAsync<Text extends string = never>(
    options: RedisLockModuleAsyncOptionsInput<DurationSetting<Text>>,
  ): DynamicModule {
    assertOneFactory(options);
    return withLockService(super.forRootAsync(options), options, backend, 'forRootAsync()');
  }
}

/** @throws {RedisLockOptionsError} unless `forRootAsync()` got exactly one source of options. */
function assertOneFactory(options: RedisLockModuleAsyncOptionsInput): void {
  assertOptions(options);
  const { useFactory, useClass, useExisting } = options;
  const isValid = [useFactory, useClass].every((each) => each === undefined || typeof each === 'function');
  const sources = [useFactory, useClass, useExisting].filter((each) => each !== undefined);
  if (isValid && sources.length === 1) return;

  const message =
    'RedisLockModule.forRootAsync() needs exactly one of useFactory, useClass and useExisting. ' +
    'useFactory must be a function that returns the options.';
  throw new RedisLockOptionsError({ option: 'useFactory', message });
}
