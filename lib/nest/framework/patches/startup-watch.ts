import type { OnApplicationBootstrap } from '@nestjs/common';
import { nativeClock as clock } from '../../../util/time/clock.js';
import type { Module } from '../reflection/discovery.js';

/** How long an app may take to start after a call of `lead()`, before a warning is logged. */
const SLOW_START_MS = 10_000;

/**
 * Detects the moment at which an app has started. Nest has no hook for it, so this class wraps the last hook that Nest
 * calls: `onApplicationBootstrap` of the last module's own class.
 */
export class StartupWatch {
  #isStarted = false;
  readonly #onStarted: (() => void)[] = [];

  /** Calls back when all startup hooks have run. If the callback throws, the app does not start. */
  whenStarted(callback: () => void): void {
    this.#onStarted.push(callback);
  }

  /**
   * Calls `warn` unless the app starts within `SLOW_START_MS`.
   *
   * @returns a function that cancels the warning.
   */
  watch(warn: () => void): () => void {
    if (this.#isStarted) return () => undefined;

    const warnUnlessStarted = (): void => {
      if (!this.#isStarted) warn();
    };
    const timer = clock.setTimer(SLOW_START_MS, warnUnlessStarted, 'background');
    return () => clock.clearTimer(timer);
  }

  /**
   * Wraps the module class's `onApplicationBootstrap`, to mark the app as started when it finishes. Call this while
   * Nest bootstraps the last module's providers, which it does before it calls that hook.
   */
  onLastModule({ providers, metatype }: Module): void {
    const moduleProvider = providers.get(metatype);
    const instance = (moduleProvider?.instance ?? {}) as Partial<OnApplicationBootstrap>;

    const originalHook = instance.onApplicationBootstrap?.bind(instance);
    instance.onApplicationBootstrap = async () => {
      await originalHook?.();
      this.#markStarted();
    };

    // Nest calls no hooks of a request-scoped class, so there is no later moment to wait for.
    if (moduleProvider?.isDependencyTreeStatic() !== true) this.#markStarted();
  }

  #markStarted(): void {
    this.#isStarted = true;
    for (const callback of this.#onStarted.splice(0)) callback();
  }
}
