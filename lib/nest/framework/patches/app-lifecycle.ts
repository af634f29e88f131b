import type { BeforeApplicationShutdown, ExecutionContext, OnApplicationShutdown } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { WaitGroup } from '../../../util/wait-group.js';
import { RedisLockService } from '../../service/redis-lock.service.js';
import { getRedisLockToken } from '../../service/redis-lock.tokens.js';
import type { ServiceInternals } from '../../service/service-internals.js';
import { coreModuleOf, exportedInstanceOf, providersOf, type Module } from '../reflection/discovery.js';
import { hasWaitingClient } from '../transports/transports.js';
import { finishWithServers, isServing, webSocketAdapterOf } from './http-server-hooks.js';
import { drainAndRespond, waitForSending } from './pending-responses.js';
import { StartupWatch } from './startup-watch.js';

const LAST_HOOKS = Symbol('nestjs-redis-lock:hooks');
const FIRST_HOOKS = Symbol('nestjs-redis-lock:first-hook');

const apps = new WeakMap<ModulesContainer, AppLifecycle>();

/** Lets `AppLifecycle.all()` list the apps. The references are weak, because some apps are dropped unclosed. */
const appRefs = new Set<WeakRef<AppLifecycle>>();

/**
 * A Nest app of this process that has lock services. It shuts all of them down together.
 *
 * The services cannot do that with hooks of their own. Nest calls no hooks of lazily loaded modules, and the steps
 * have to run before or after the hooks of all other providers:
 *
 * 1. The first `onModuleDestroy`: leaders are signalled to stop, and the waits of requests are limited.
 *    Microservices get a moment to respond.
 * 2. When the servers close, or in `beforeApplicationShutdown` if none listens: the current callers finish.
 * 3. The first `onApplicationShutdown`: the callers that have come since then finish, and so do locked handlers.
 * 4. The last `onApplicationShutdown`: all remaining callers finish, and the services close.
 *
 * Nest has no API for the order of hooks, so this class relies on `Module.addProvider()` and
 * `InstanceWrapper.hierarchyLevel`.
 */
export class AppLifecycle implements BeforeApplicationShutdown, OnApplicationShutdown {
  /** The calls of locked handlers, from before they wait for their lock until they have released it. */
  readonly #calls = new WaitGroup();
  /** Those of `#calls` that handle gateway messages. Their replies are lost once Nest closes the sockets. */
  readonly #socketMessages = new WaitGroup();
  readonly start = new StartupWatch();

  #state: AppState = 'open';
  #isPrepared = false;
  #isShuttingDown = false;
  #isClosingSockets = false;
  #currentCallersDrained: Promise<void> | undefined;
  #callsFinished: Promise<unknown> | undefined;
  /** The `calls` that are microservice requests from before the shutdown. Their senders are waiting for a response. */
  readonly #rpcRequests = new WaitGroup();
  readonly #lastSteps = new Set<() => unknown>();

  private constructor(readonly modules: ModulesContainer) {
    this.#registerLastHooks();
    this.#registerFirstHooks();
  }

  /** Returns the app that has these modules, and registers it if it is new. */
  static of(modules: ModulesContainer): AppLifecycle {
    const registered = apps.get(modules);
    if (registered !== undefined) return registered;

    const app = new AppLifecycle(modules);
    apps.set(modules, app);
    appRefs.add(new WeakRef(app));
    return app;
  }

  /** All apps of this process, open or closed, except those that failed to start. */
  static all(): AppLifecycle[] {
    const all: AppLifecycle[] = [];
    for (const ref of appRefs) {
      const app = ref.deref();
      if (app === undefined || app.#state === 'failed') appRefs.delete(ref);
      else all.push(app);
    }
    return all;
  }

  get state(): AppState {
    return this.#state;
  }

  /** True once the shutdown is about to close the WebSockets, so that a new gateway message might not get its reply. */
  get isClosingSockets(): boolean {
    return this.#isClosingSockets;
  }

  /** An app may have several lock modules. Only the first one to call this prepares the app. */
  prepareOnce(prepare: () => void): void {
    if (this.#isPrepared) return;

    this.#isPrepared = true;
    prepare();
  }

  /** Makes the shutdown wait for a call of a locked handler, from before it waits for its lock until its release. */
  trackCall(handled: Promise<void>, execution: ExecutionContext): void {
    void this.#calls.track(handled);

    const type = execution.getType();
    if (type === 'ws') void this.#socketMessages.track(handled);

    // Only track requests from before the shutdown. New ones keep arriving until the transport closes, so waiting for
    // those too might never end.
    const isRpcRequest = type === 'rpc' && hasWaitingClient(execution);
    if (isRpcRequest && !this.#isShuttingDown) void this.#rpcRequests.track(handled);
  }

  /** Runs `step` when all services have closed. The shutdown waits for it. */
  afterClose(step: () => unknown): void {
    this.#lastSteps.add(step);
  }

  /** Whether the app provides the instance through `useValue` or `useFactory`. Nest injects nothing into those. */
  has(instance: object): boolean {
    return providersOf(this.modules).some((provider) => provider.isNotMetatype && provider.instance === instance);
  }

  /** Returns `undefined` if the app has no lock service with this name, or Nest has not created it yet. */
  serviceNamed(name: string | undefined): RedisLockService | undefined {
    return exportedInstanceOf(this.modules, getRedisLockToken(name)) as RedisLockService | undefined;
  }

  /** Runs a startup check. If it throws, the caller never gets an app to close, so the services are closed here. */
  closeOnError(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.#state = 'failed';
      this.onApplicationShutdown().catch(() => undefined);
      throw error;
    }
  }

  /**
   * If no server listens, the current callers finish now, before other providers close the databases and Redis clients
   * that those callers use.
   */
  async beforeApplicationShutdown(): Promise<void> {
    if (!isServing(this.modules)) await this.#drainCurrentCallers();
  }

  /**
   * Runs after the hooks of all other modules, because queues may run jobs until then. No service closes before all
   * are drained: a holder of one service may need a lock of another.
   */
  async onApplicationShutdown(): Promise<void> {
    await this.#forEachService(({ engine }) => engine.shutdown.drainAllCallers());
    await this.#forEachService(({ shutdown }) => shutdown.close());
    if (this.#state === 'open') this.#state = 'closed';
    for (const step of this.#lastSteps) await step();
  }

  /** Leaders are stopped at once. The grace period of other holders begins when the servers close. */
  async #beginShutdown(): Promise<void> {
    if (this.#isShuttingDown) return;

    this.#isShuttingDown = true;
    void this.#forEachService(({ shutdown }) => shutdown.startDraining());
    finishWithServers(this.modules, () => this.#drainCurrentCallers());

    // Let pending microservice requests respond. The servers still accept new work during this wait, so it has to
    // happen before the app's providers are destroyed. Nest 10.4 and 11.1 run all hooks of a module concurrently, so
    // those versions destroy the first module's providers without waiting.
    await drainAndRespond(this.#rpcRequests);
  }

  /** Lets the current lock callers finish. Each server that closes calls this, and all calls share one promise. */
  #drainCurrentCallers(): Promise<void> {
    return (this.#currentCallersDrained ??= drainAndRespond(this.#rpcRequests, () => this.#drainAndReplyToSockets()));
  }

  /**
   * Lets the current lock callers finish. Any of them may be a gateway handler, whose reply is lost once Nest closes
   * the sockets. So in an app with gateways, this also waits until those replies are sent.
   */
  async #drainAndReplyToSockets(): Promise<void> {
    const hasGateways = webSocketAdapterOf(this.modules) !== undefined;
    const mayOweReplies = hasGateways && this.#services.some(({ engine }) => engine.shutdown.hasCallers);

    await this.#forEachService(({ engine }) => engine.shutdown.drainCurrentCallers());
    if (!mayOweReplies) return;

    // More messages have arrived during that wait, and a busy gateway is never idle. So at some point, new messages
    // have to be refused (`#isClosingSockets`). Wait one more round before that, or a single slow message would cause
    // refusals for all clients.
    await this.#ifRepliesAreOwed((shutdown) => shutdown.drainCurrentCallers());
    this.#isClosingSockets = true;
    await this.#ifRepliesAreOwed((shutdown) => shutdown.awaitWork(this.#socketMessages.wait()));
    await this.#ifRepliesAreOwed((shutdown) => shutdown.finishHolders());

    // A handler only returns its reply once Redis has confirmed the release of its lock, so wait for the releases too.
    await this.#forEachService(({ engine }) => engine.shutdown.awaitReleases());
    await waitForSending();
  }

  async #ifRepliesAreOwed(step: (shutdown: ServiceInternals['engine']['shutdown']) => Promise<void>): Promise<void> {
    if (this.#socketMessages.count > 0) await this.#forEachService(({ engine }) => step(engine.shutdown));
  }

  /**
   * Waits for the locked work that is still running after Nest has closed its servers, such as event listeners, which
   * have no client that a server would wait for. That work has to finish before other providers close their databases.
   */
  #finishCalls(): Promise<unknown> {
    this.#callsFinished ??= this.#forEachService(({ engine }) => engine.shutdown.drainWork(this.#calls.wait()));
    return this.#callsFinished;
  }

  /**
   * Registers shutdown hooks that run before those of any other provider. Nest shuts down one module after another, and
   * the first module differs between versions, so every module gets the hooks. The same provider reports
   * when the last module begins to bootstrap.
   */
  #registerFirstHooks(): void {
    // Stop leaders in the very first hook. They could run for hours, and the app's own hooks may wait for them.
    const onModuleDestroy = (): Promise<void> => this.#beginShutdown();
    const onApplicationShutdown = (): Promise<unknown> => this.#finishCalls();

    // Find the last module to bootstrap by counting down. Nest's order is not stable: it changed in 12.8.
    let unstarted: Set<Module> | undefined;
    for (const module of this.modules.values()) {
      const onApplicationBootstrap = (): void => {
        // Nest removes a lazy module that fails to load, so count only the modules that are left at bootstrap.
        unstarted ??= new Set([...this.modules.values()].filter((each) => each.providers.has(FIRST_HOOKS)));
        if (unstarted.delete(module) && unstarted.size === 0) this.start.onLastModule(module);
      };
      // Nest calls an object's hooks only once, so each module needs a separate object.
      const hooks = { onApplicationBootstrap, onModuleDestroy, onApplicationShutdown };
      module.addProvider({ provide: FIRST_HOOKS, useValue: hooks });

      const provider = module.providers.get(FIRST_HOOKS);
      // Within a module, Nest calls the providers with the highest level first.
      if (provider !== undefined) provider.hierarchyLevel = Infinity;
    }
  }

  /**
   * Makes Nest call the hooks of this object after those of all other modules. Nest 11 and later shut down their own
   * core module last. Nest 10 goes by descending distance from the root module, so the core module gets the lowest.
   */
  #registerLastHooks(): void {
    const core = coreModuleOf(this.modules);
    if (core === undefined) return;

    core.addProvider({ provide: LAST_HOOKS, useValue: this });
    if (core.distance === 0) core.distance = -1;
  }

  async #forEachService(work: (service: ServiceInternals) => unknown): Promise<void> {
    await Promise.all(this.#services.map(work));
  }

  get #services(): ServiceInternals[] {
    const instances = providersOf(this.modules).map(({ instance }): unknown => instance);
    return instances.filter((instance) => instance instanceof RedisLockService).map(({ internals }) => internals);
  }
}

/** An app is `failed` when a startup check has thrown. It stays so after its services have closed. */
type AppState = 'open' | 'closed' | 'failed';
