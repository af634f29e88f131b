import { Inject, Injectable, type DynamicModule, type Provider } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { InputOf } from '../../api/interfaces/duration.interface.js';
import type {
  RedisLockModuleExtras,
  RedisLockModuleOptionsInput,
} from '../../api/interfaces/module-options.interface.js';
import { AppJobs } from '../../jobs/app-jobs.js';
import { JobRunner } from '../../jobs/core/runner.js';
import { LeaderElection } from '../../locks/engine/leader-election.js';
import { LockEngine } from '../../locks/engine/lock-engine.js';
import type { LockStore } from '../../locks/engine/store/lock-store.interface.js';
import { locationOf } from '../../locks/options/connection/lock-location.js';
import { findEmptyTlsOptions } from '../../locks/options/connection/tls-option.js';
import { assertLocation } from '../../locks/options/ignored-location.js';
import {
  findSettings,
  findSettingsBesideFactory,
  ignoredAmong,
  type Setting,
} from '../../locks/options/ignored-options.js';
import { nameRule, resolveOptions, type ResolvedOptions } from '../../locks/options/module-options.js';
import { flag, readOption, readOptions } from '../../locks/options/option-rules.js';
import type { Clock } from '../../util/time/clock.js';
import { EventPublisher } from '../events/event-publisher.js';
import { lockLog } from '../events/redis-lock.logger.js';
import { AppLifecycle } from '../framework/patches/app-lifecycle.js';
import { protectFromCaches } from '../framework/patches/cache-clear.js';
import { installErrorMapping } from '../framework/patches/install-error-mapping.js';
import { RedisLockExceptionFilter } from '../framework/redis-lock-exception.filter.js';
import { RedisLockService } from '../service/redis-lock.service.js';
import { getRedisLockToken } from '../service/redis-lock.tokens.js';
import { AppTransactions } from '../transactions/app-transactions.js';
import { KeyWarnings } from '../with-lock/diagnostics/key-warnings.js';
import { KnownTemplates } from '../with-lock/method/known-templates.js';
import { isLocked } from '../with-lock/method/locked-method.js';
import { MODULE_OPTIONS_TOKEN } from './redis-lock.module-base.js';

/** Where a lock service keeps its locks, and the clock by which it measures leases. */
export interface Backend {
  readonly store: LockStore;
  readonly clock: Clock;
  /** Whether methods under `@WithLock()` run without their locks, as some unit tests want. */
  readonly isPassThrough?: boolean;
  /**
   * True for a test backend, which ignores `connection`. Jobs then have no maximum poll interval: fake timers may
   * advance the clock by months, and firing each poll on the way would be slow.
   */
  readonly isForTests?: boolean;
}

/** Makes a backend, which reports its outages to `events`. */
export type BackendFactory = (options: ResolvedOptions, events: EventPublisher) => Backend;

/**
 * Adds the lock service, under the token of its name, to what the module builder made.
 *
 * @param options - the argument of `method`.
 */
export function withLockService(
  definition: DynamicModule,
  options: InputOf<RedisLockModuleExtras> & { name?: string },
  createBackend: BackendFactory,
  method: 'forRoot()' | 'forRootAsync()' = 'forRoot()',
): DynamicModule {
  const { name } = options;
  const given: Record<keyof typeof options, unknown> = { name, isGlobal: options.isGlobal };
  const { isGlobal = true } = readOptions<RedisLockModuleExtras & { name?: string }>(given, {
    name: nameRule,
    isGlobal: flag,
  });

  const isAsync = method === 'forRootAsync()';
  const besideFactory = isAsync ? findSettingsBesideFactory(options) : [];
  const callSite = isAsync ? `${method} by its factory` : method;

  const token = getRedisLockToken(name);
  const service: Provider = {
    provide: token,
    inject: [MODULE_OPTIONS_TOKEN, ModulesContainer],
    useFactory: (given: RedisLockModuleOptionsInput, modules: ModulesContainer) =>
      createLocks(given, { name, callSite, besideFactory }, createBackend, modules),
  };
  const providers = [...(definition.providers ?? []), service, RedisLockExceptionFilter, GlobalFilter];

  return { ...definition, global: isGlobal, providers, exports: [...(definition.exports ?? []), token] };
}

/**
 * Makes the exception filter a global one unless the options say `exceptionFilter: false`. It is not an `APP_FILTER`,
 * because with request-scoped options, Nest would throw an error of its own before ours can explain the mistake.
 */
@Injectable()
class GlobalFilter {
  constructor(
    @Inject(MODULE_OPTIONS_TOKEN) options: RedisLockModuleOptionsInput | undefined,
    filter: RedisLockExceptionFilter,
    modules: ModulesContainer,
  ) {
    const isOn = readOption('exceptionFilter', options?.exceptionFilter ?? true, flag, '') === true;
    installErrorMapping(AppLifecycle.of(modules), isOn ? filter : undefined, isLocked);
  }
}

/** How the app has imported a lock module. */
interface Registration {
  readonly name: string | undefined;
  /** What the options were passed to, for errors. */
  readonly callSite?: string;
  /**
   * The options that the app has passed to `forRootAsync()` itself instead of returning them from its factory. Nest
   * drops them.
   */
  readonly besideFactory?: readonly Setting[];
}

/**
 * Makes a lock service: raw options → checked options → store → engine → service.
 *
 * @throws {RedisLockOptionsError} when an option is wrong.
 */
export function createLocks(
  given: RedisLockModuleOptionsInput,
  { name, callSite, besideFactory = [] }: Registration,
  createBackend: BackendFactory,
  modules: ModulesContainer,
): RedisLockService {
  const options = resolveOptions(given, name, callSite);
  const { maxWaiters, quantum, defaults, shutdownGrace } = options;
  assertLocation(given, options, besideFactory);
  warnOfOptions(given, besideFactory, name);

  const events = new EventPublisher(name);
  const { store, clock, isPassThrough = false, isForTests = false } = createBackend(options, events);
  if (isPassThrough && process.env.NODE_ENV === 'production') lockLog.passThrough();

  const templates = new KnownTemplates(modules, name);
  const transactions = new AppTransactions(modules, { acceptsMocks: isForTests });
  const engine = new LockEngine({
    store,
    clock,
    random: Math.random,
    log: lockLog,
    monitor: events,
    maxWaiters,
    quantum,
    shutdownGrace,
    otherSpellingsOf: (key, isName) => templates.otherSpellingsOf(key, isName),
    transactionFinder: transactions,
  });

  const leaders = new LeaderElection({ engine, clock, log: lockLog });
  const runner = new JobRunner({
    engine,
    store: store.records,
    clock,
    log: lockLog,
    publish: (event) => events.publish('job', event),
  });
  const jobDefaults = { lock: defaults, hasOwnTtl: given.defaults?.ttl !== undefined };
  const jobTimes = { catchUpDelay: options.catchUpDelay, maxPollInterval: isForTests ? Infinity : undefined };
  const jobs = new AppJobs({ runner, clock, log: lockLog, defaults: jobDefaults, ...jobTimes });

  const app = AppLifecycle.of(modules);
  if (!isForTests) protectFromCaches(modules, options);
  const onLead = (key: string): (() => void) | undefined => app.start.watch(() => lockLog.startAwaitsLeader(key));
  return new RedisLockService({
    engine,
    leaders,
    jobs,
    events,
    store,
    defaults,
    isPassThrough,
    modules,
    onLead,
    readLocation: () => locationOf(isForTests ? { kind: 'memory' } : options.endpoint, options.keyPrefix),
    templates,
    keyChecker: new KeyWarnings(templates),
    onInit: () => {
      templates.readMethods();
      transactions.onInit((search) => app.start.whenStarted(search));
    },
  });
}

function warnOfOptions(given: RedisLockModuleOptionsInput, besideFactory: readonly Setting[], name?: string): void {
  for (const option of findEmptyTlsOptions(given.connection)) lockLog.emptyTls(option);
  for (const { option, remedy } of ignoredAmong([...besideFactory, ...findSettings(given.connection)])) {
    lockLog.ignoredOption(option, remedy, name);
  }
}

/**
 * @throws {RedisLockOptionsError} when the argument of `forRoot()` or `forRootAsync()` is not an object with options.
 */
export function assertOptions(options: unknown): void {
  const isPromise = options instanceof Promise;
  const isObject = typeof options === 'object' && options !== null;
  if (isObject && !Array.isArray(options) && !isPromise) return;

  // A string is not printed, because it may be a URL with a password.
  const value = isPromise ? 'a promise' : typeof options === 'string' ? 'a string' : printValue(options);
  const message =
    `The lock module got ${value} instead of an options object. ` +
    "Write forRoot({ connection: 'redis://localhost:6379' }), " +
    'or forRootAsync({ useFactory }) if the options are loaded asynchronously.';
  throw new RedisLockOptionsError({ option: 'options', message });
}
