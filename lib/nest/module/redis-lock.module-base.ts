import { ConfigurableModuleBuilder, Inject, type NestModule, type OnModuleInit } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { printValue } from '../../api/errors/print-value.js';
import { RedisLockOptionsError } from '../../api/errors/redis-lock-options.error.js';
import type { InputOf } from '../../api/interfaces/duration.interface.js';
import type {
  RedisLockModuleExtras,
  RedisLockModuleOptionsInput,
} from '../../api/interfaces/module-options.interface.js';
import { AppLifecycle } from '../framework/patches/app-lifecycle.js';
import { markRequests } from '../framework/patches/http-server-hooks.js';
import { installDeliveries } from '../framework/patches/install-deliveries.js';
import { putFilterFirst } from '../framework/redis-lock-exception.filter.js';
import { exportsOfModules } from '../framework/reflection/discovery.js';
import { startJobs } from '../on-one-replica/start-jobs.js';
import { prepareListeners } from '../with-lock/listener-methods.js';
import { isLocked } from '../with-lock/method/locked-method.js';
import { wrapInheritedCallbacks } from '../with-lock/observable-callbacks.js';
import { completeMethodsOfInstances } from '../with-lock/proxy-above.js';
import { completeMethods, shareLateMetadata } from '../with-lock/startup/complete-methods.js';
import { checkMethods } from '../with-lock/startup/method-check.js';

/** Nest's builder generates `forRoot()` and `forRootAsync()`, which the lock modules extend. */
export const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } =
  new ConfigurableModuleBuilder<RedisLockModuleOptionsInput>({
    moduleName: 'RedisLock',
  })
    .setClassMethodName('forRoot')
    .setFactoryMethodName('createRedisLockOptions')
    .setExtras<InputOf<RedisLockModuleExtras>>({ isGlobal: true })
    .build();

/**
 * The base of `RedisLockModule` and `RedisLockTestingModule`. It prepares the whole app for locks: it completes and
 * checks the decorated methods, starts the jobs, and puts the exception filter first.
 */
export abstract class BaseLockModule extends ConfigurableModuleClass implements NestModule, OnModuleInit {
  /**
   * Nest calls this before it creates its routes, even in contexts whose lifecycle hooks it never calls.
   *
   * @throws {RedisLockOptionsError} when two modules have one name, or Nest has changed an internal that the app needs.
   */
  constructor(@Inject(ModulesContainer) private readonly modules: ModulesContainer) {
    super();
    const app = AppLifecycle.of(modules);

    app.closeOnError(() => {
      assertUniqueNames(modules);
      completeMethods(modules);
      wrapInheritedCallbacks(modules);
      prepareListeners(app);
      installDeliveries(app, isLocked);
    });
  }

  /** Nest calls this after all global filters are registered, and before it creates routes. It adds no middleware. */
  configure(): void {
    putFilterFirst(this.modules);
    AppLifecycle.of(this.modules).closeOnError(() => completeMethodsOfInstances(this.modules));
  }

  /**
   * Nest calls this before the app serves requests.
   *
   * @throws {RedisLockOptionsError} when a lock in the app cannot work.
   */
  onModuleInit(): void {
    const app = AppLifecycle.of(this.modules);

    app.prepareOnce(() => {
      // Nest does not call `configure()` in microservices.
      putFilterFirst(this.modules);
      app.closeOnError(() => {
        completeMethodsOfInstances(this.modules);
        assertSingletons(this.modules);
        checkMethods(app);
        startJobs(app);
        // An app that reads its topics from the configuration decorates its handlers only after Nest has created them.
        // So the handlers are looked up this late.
        installDeliveries(app, isLocked);
      });
      markRequests(this.modules);
      app.start.whenStarted(() => shareLateMetadata(this.modules));
    });
  }
}

/** With two services under one token, the order of imports would decide which of them a class gets. */
function assertUniqueNames(modules: ModulesContainer): void {
  const tokens = exportsOfModules(modules, ConfigurableModuleClass).map(({ token }) => token);
  const duplicate = tokens.find((token, index) => tokens.indexOf(token) < index);
  if (duplicate === undefined) return;

  // The token of a named service has the name in parentheses.
  const value = typeof duplicate === 'string' ? printValue(/\((.*)\)/u.exec(duplicate)?.[1]) : 'the default';
  const remedy =
    'two lock modules have this name; import the module once, in the root module, or name all imports but one. ' +
    'Each name must be unique. ' +
    'In a test of an app that imports RedisLockModule, ' +
    'call useLocksInMemory(builder) instead of importing RedisLockTestingModule too';
  throw new RedisLockOptionsError({ option: 'name', value, remedy });
}

/** With request-scoped options, each request would get its own service and connection, and handlers would find none. */
function assertSingletons(modules: ModulesContainer): void {
  const exported = exportsOfModules(modules, ConfigurableModuleClass);
  if (!exported.some(({ isRequestScoped }) => isRequestScoped)) return;

  const message =
    'The options of RedisLockModule.forRootAsync() depend on a request-scoped provider, directly or through another one. ' +
    'Inject only singletons, because the whole app shares one lock service. ' +
    'Put request-specific values into the lock key.';
  throw new RedisLockOptionsError({ option: 'forRootAsync()', message });
}
