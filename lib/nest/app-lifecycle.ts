import type { BeforeApplicationShutdown, OnApplicationBootstrap, OnApplicationShutdown } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { WaitGroup } from '../engine/util/wait-group.js';
import { RedisLockService } from '../redis-lock.service.js';
import { getRedisLockToken } from '../redis-lock.tokens.js';
import { finishWithServers, isServing } from './http-server-hooks.js';

const HOOKS = Symbol('nestjs-redis-lock:hooks');
const FIRST_HOOK = Symbol('nestjs-redis-lock:first-hook');

const apps = new WeakMap<ModulesContainer, AppLifecycle>();

/** The references are weak, because some apps are dropped without being closed. */
const known = new Set<WeakRef<AppLifecycle>>();

/**
 * An app of this process that has lock services. Closes all of them: Nest calls the hooks of a service only if its
 * module was there when the app started, so lazily loaded modules need this.
 */
export class AppLifecycle implements BeforeApplicationShutdown, OnApplicationShutdown {
  /** `failed`: the app did not start. */
  state: 'open' | 'closed' | 'failed' = 'open';
  /** Whether a lock module has checked it. With several of them, the first does so for all. */
  isChecked = false;
  /** Whether its handlers answer lock errors of the service: one of its lock modules says so. */
  isAnswering = false;
  /** The locked handlers that run, from before they wait for their lock until they have released it. */
  readonly calls = new WaitGroup();
  readonly start = new StartupWatch();
  #isEnding = false;
  #callsFinished: Promise<unknown> | undefined;

  private constructor(readonly modules: ModulesContainer) {
    this.#callLast();
    this.#callFirst();
  }

  /** The app of these modules. It is registered when Nest makes the first provider of one of its lock modules. */
  static of(modules: ModulesContainer): AppLifecycle {
    const app = apps.get(modules) ?? new AppLifecycle(modules);
    if (!apps.has(modules)) known.add(new WeakRef(app));
    apps.set(modules, app);
    return app;
  }

  /** All apps of this process that have started, or are about to. */
  static all(): AppLifecycle[] {
    return [...known].flatMap((ref) => {
      const app = ref.deref();
      if (app !== undefined && app.state !== 'failed') return app;
      known.delete(ref);
      return [];
    });
  }

  /** Whether the instance is a provider that Nest did not make itself. */
  has(instance: object): boolean {
    return this.#providers().some((wrapper) => wrapper.isNotMetatype && wrapper.instance === instance);
  }

  /** `undefined` if there is no service with this name, or none yet. */
  serviceNamed(name: string | undefined): RedisLockService | undefined {
    const token = getRedisLockToken(name);
    // A provider that is not exported would be a copy of the service.
    const owner = [...this.modules.values()].find(
      ({ providers, exports }) => exports.has(token) && providers.has(token),
    );
    return (owner?.providers.get(token)?.instance ?? undefined) as RedisLockService | undefined;
  }

  /** Runs a check that may keep the app from starting. Nobody can close such an app, so this closes its services. */
  closeOnError(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.state = 'failed';
      this.onApplicationShutdown().catch(() => undefined);
      throw error;
    }
  }

  /**
   * Without a server that listens, the holders of this moment finish now: before other providers close the databases
   * and Redis clients that holders use.
   */
  async beforeApplicationShutdown(): Promise<void> {
    if (!isServing(this.modules)) await this.#each((service) => service.shutdown.finish());
  }

  /**
   * Closes the services when the hooks of all other modules are done: until then, queues may run jobs. The holders of one
   * service may need locks of another.
   */
  async onApplicationShutdown(): Promise<void> {
    await this.#each((service) => service.shutdown.finishAll());
    await this.#each((service) => service.shutdown.close());
    if (this.state === 'open') this.state = 'closed';
  }

  /** Lets the holders of locks finish when the app's servers are closed. Leaders and requests that wait end earlier. */
  #beginToEnd(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    void this.#each((service) => service.shutdown.begin());
    finishWithServers(this.modules, () => this.#each((service) => service.shutdown.finish()));
  }

  /**
   * Nest has closed its servers, but handlers of events may still run: no client waits for them. They finish before other
   * providers close their databases.
   */
  #finishCalls(): Promise<unknown> {
    return (this.#callsFinished ??= this.#each((service) => service.shutdown.finishWork(this.calls.wait())));
  }

  /**
   * Has Nest call hooks before all others of their kind, and those of the start before the others of their module. Nest
   * closes one module after the other, and its version decides with which one it begins.
   */
  #callFirst(): void {
    // Leaders may run for hours, and hooks of the app may wait for their end.
    const onModuleDestroy = (): void => this.#beginToEnd();
    const onApplicationShutdown = (): Promise<unknown> => this.#finishCalls();
    // The order in which Nest starts them.
    const modules = [...this.modules.values()].sort((one, other) => other.distance - one.distance);
    for (const module of modules) {
      const onApplicationBootstrap = (): void => {
        if (module === modules.at(-1)) this.start.endWith(module);
      };
      const hooks = { onApplicationBootstrap, onModuleDestroy, onApplicationShutdown };
      module.addProvider({ provide: FIRST_HOOK, useValue: hooks });
      const provider = module.providers.get(FIRST_HOOK);
      // Within a module, Nest begins with the greatest level.
      if (provider !== undefined) provider.hierarchyLevel = Infinity;
    }
  }

  /**
   * Has Nest call the hooks of this object after those of all other modules, whatever their order. Nest 11 and later do
   * so for their own module, which is the first. Nest 10 goes by the distance from the root module, which it calls last.
   */
  #callLast(): void {
    const [core] = this.modules.values();
    if (core === undefined) return;
    core.addProvider({ provide: HOOKS, useValue: this });
    if (core.distance === 0) core.distance = -1;
  }

  #providers() {
    return [...this.modules.values()].flatMap(({ providers }) => [...providers.values()]);
  }

  async #each(work: (service: RedisLockService) => unknown): Promise<void> {
    const instances = this.#providers().map(({ instance }): unknown => instance);
    await Promise.all(instances.filter((instance) => instance instanceof RedisLockService).map(work));
  }
}

type Module = NonNullable<ReturnType<ModulesContainer['get']>>;

/** How long an app may take to start after a call of `lead()`. */
const PATIENCE_MS = 10_000;

/** Knows whether an app has started. Nest has no hook for the end of the start. */
export class StartupWatch {
  #isStarted = false;
  readonly #onStarted: (() => void)[] = [];

  /** Calls back when all hooks of the start have run. If the callback throws, the app does not start. */
  whenStarted(callback: () => void): void {
    this.#onStarted.push(callback);
  }

  /**
   * Calls `warn` if the app has not started after a while.
   *
   * @returns a function that ends the watch.
   */
  watch(warn: () => void): () => void {
    if (this.#isStarted) return () => undefined;
    const timer = setTimeout(() => {
      if (!this.#isStarted) warn();
    }, PATIENCE_MS);
    timer.unref();
    return () => clearTimeout(timer);
  }

  /**
   * To be called when Nest begins with the last module that it starts. It calls the hook of the module's own class after
   * all others.
   */
  endWith({ providers, metatype }: Module): void {
    const host = providers.get(metatype);
    const instance = (host?.instance ?? {}) as Partial<OnApplicationBootstrap>;
    const own = instance.onApplicationBootstrap?.bind(instance);
    instance.onApplicationBootstrap = async () => {
      await own?.();
      this.#markStarted();
    };
    // Nest calls no hooks of classes that it makes for each request.
    if (host?.isDependencyTreeStatic() !== true) this.#markStarted();
  }

  #markStarted(): void {
    this.#isStarted = true;
    for (const callback of this.#onStarted.splice(0)) callback();
  }
}
