import type { LockLostError } from '../../lib/api/errors/lock-lost.error.js';
import type { ReclaimReport } from '../../lib/locks/engine/context/lock-log.interface.js';
import { NO_MONITOR } from '../../lib/locks/engine/context/lock-monitor.interface.js';
import type { LockHandle } from '../../lib/locks/engine/holder/lock-handle.js';
import { LockEngine, type AcquireOptions, type EngineInit } from '../../lib/locks/engine/lock-engine.js';
import { DEFAULT_OPTIONS } from '../../lib/locks/options/lock-options.js';
import { MemoryServer } from '../../lib/locks/stores/memory/memory-server.js';
import { FakeClock } from './fake-clock.js';
import { TappedStore } from './tapped-store.js';

export interface TestEngine {
  readonly clock: FakeClock;
  readonly store: TappedStore;
  readonly engine: LockEngine;
  /** Holds a key for `ttl` ms, as another program would. */
  occupy(key?: string, ttl?: number): Promise<unknown>;
  /** The errors that the engine has logged for lost locks. */
  readonly losses: LockLostError[];
  readonly unconfirmed: unknown[];
  readonly reclaimReports: ReclaimReport[];
  acquire(key: string | readonly [string, ...string[]], options?: Partial<AcquireOptions>): Promise<LockHandle>;
}

/**
 * Creates an engine whose clock only moves when the test moves it. Engines with the same `clock` and `store` simulate
 * several processes.
 */
export function testEngine(init: Partial<EngineInit> & { clock?: FakeClock; store?: TappedStore } = {}): TestEngine {
  const {
    clock = new FakeClock(),
    store = new TappedStore(clock),
    random = () => 0.5,
    maxWaiters = Infinity,
    quantum = { handOvers: 128, ms: 20 },
    shutdownGrace = 0,
    otherSpellingsOf,
    transactionFinder,
    monitor = NO_MONITOR,
  } = init;
  store.givesUp = true;
  const losses: LockLostError[] = [];
  const unconfirmed: unknown[] = [];
  const reclaimReports: ReclaimReport[] = [];
  const log = {
    lost: (error: LockLostError) => void losses.push(error),
    releaseUnconfirmed: (_key: string, cause: unknown) => void unconfirmed.push(cause),
    forceReleased: () => undefined,
    dropped: () => undefined,
    mayBeStuck: () => undefined,
    listenerIsBehind: () => undefined,
    wakeUpsRefused: () => undefined,
    serverChanged: (report: ReclaimReport) => void reclaimReports.push(report),
    wakeUpsFail: () => undefined,
  };
  const app = { otherSpellingsOf, transactionFinder, monitor };
  const engine = new LockEngine({ store, clock, random, maxWaiters, quantum, shutdownGrace, log, ...app });
  const acquire: TestEngine['acquire'] = async (key, options = {}) =>
    engine.acquire(typeof key === 'string' ? [key] : key, { ...DEFAULT_OPTIONS, ...options });
  const occupy: TestEngine['occupy'] = (key = 'a', ttl = 600_000) =>
    store.inner.acquire({ key, value: 'foreign', ttl, tokens: 1 });
  return { clock, store, engine, losses, unconfirmed, reclaimReports, acquire, occupy };
}

/** Creates two engines that share their keys and receive each other's messages. */
export function twoProcesses(
  init: Pick<EngineInit, 'otherSpellingsOf' | 'transactionFinder' | 'shutdownGrace'> = {},
): [one: TestEngine, other: TestEngine] {
  const clock = new FakeClock();
  const space = new MemoryServer(clock);
  const start = (): TestEngine => {
    const store = new TappedStore(clock, space);
    store.subscribe = (listener) => store.inner.subscribe(listener);
    return testEngine({ ...init, clock, store });
  };
  return [start(), start()];
}

/** The spellings of an app in which each key is canonical in lower case. */
export function lowerCaseOf(key: string): string[] {
  return key === key.toLowerCase() ? [] : [key.toLowerCase()];
}
