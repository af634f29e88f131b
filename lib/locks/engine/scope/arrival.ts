/*
 * Makes message handlers acquire their locks in the order in which the messages arrived.
 *
 * One read from a socket may bring several messages. Each reaches its lock after a number of microtasks that depends
 * on its handler, so a later one can get there first. Messages that arrive before the microtasks have run out form a
 * *burst*. Only its first message acquires at once. The acquisitions of the others are held back until the burst ends,
 * and then start in the order of arrival. Nothing else is delayed, and a burst ends before the next I/O.
 */
import { AsyncResource } from 'node:async_hooks';
import { afterPromises, inMicrotask, realNextTick } from '../../../util/time/real-time.js';
import { findMarker, runWithMarker, type Scope, type ScopeMarker } from './async-scope.js';

interface HeldBack {
  readonly position: number;
  readonly start: () => void;
}

class Burst {
  isOver = false;

  #size = 0;
  readonly #heldBack: HeldBack[] = [];

  constructor() {
    this.#endWhenSettled();
  }

  /** Adds a message to the burst, and returns its position, starting at 0. */
  add(): number {
    return this.#size++;
  }

  holdBack(acquisition: HeldBack): void {
    this.#heldBack.push(acquisition);
    scheduleFallbackEnd();
  }

  /**
   * Ends the burst of messages once the microtask queue is empty. A `nextTick()` callback that is scheduled from a
   * microtask runs at that moment. If another `nextTick()` callback has added a message by then, this waits again.
   */
  #endWhenSettled(): void {
    inMicrotask(() => {
      const size = this.#size;
      realNextTick(() => (this.#size === size ? this.end() : this.#endWhenSettled()));
    });
  }

  end(): void {
    this.isOver = true;

    const inOrder = this.#heldBack.splice(0).sort((one, other) => one.position - other.position);
    for (const { start } of inOrder) start();
  }
}

let latestBurst: Burst | undefined;
let isFallbackScheduled = false;

function openBurst(): Burst {
  if (latestBurst === undefined || latestBurst.isOver) latestBurst = new Burst();
  return latestBurst;
}

/**
 * Schedules a fallback that starts the held-back acquisitions slightly later. It is needed if fake timers were
 * installed before this package was loaded, because the `nextTick()` callback that normally starts them never runs.
 */
function scheduleFallbackEnd(): void {
  if (isFallbackScheduled) return;

  isFallbackScheduled = true;
  afterPromises(() => {
    isFallbackScheduled = false;
    latestBurst?.end();
  });
}

/** A message's position in a burst, a group of messages that arrive together. Create it when the message arrives. */
export class Arrival implements ScopeMarker {
  readonly lock = undefined;
  scope: Scope | undefined;

  #burst = openBurst();
  #position = this.#burst.add();

  get isOver(): boolean {
    return this.#burst.isOver;
  }

  /** True if a message that arrived just before this one, in the same burst, may not have requested its lock yet. */
  get isBehindOthers(): boolean {
    return this.#position > 0 && !this.isOver;
  }

  /** If the message has waited until its burst was over, gives it a position among the messages that continue now. */
  rejoin(): void {
    if (!this.isOver) return;

    this.#burst = openBurst();
    this.#position = this.#burst.add();
  }

  /** Runs the message's handler. Performance: skips the costly async context unless earlier messages must go first. */
  run<T>(body: () => T): T {
    return this.isBehindOthers ? runWithMarker(this, body) : body();
  }

  /** Defers `acquire` until this burst of messages ends, so earlier messages go first. Keeps the async context. */
  holdBack<T>(acquire: () => Promise<T>): Promise<T> {
    const context = new AsyncResource('nestjs-redis-lock:arrival');

    return new Promise((resolve) => {
      const start = (): void => resolve(Promise.try(() => context.runInAsyncScope(acquire)));
      this.#burst.holdBack({ position: this.#position, start });
    });
  }
}

/** Returns the innermost `Arrival` in the async context. */
export function currentArrival(): Arrival | undefined {
  return findMarker((marker) => marker instanceof Arrival);
}

/** Returns the `Arrival` of the message being handled, if earlier messages have to request their locks first. */
export function arrivalBehindOthers(): Arrival | undefined {
  return findMarker(isBehindOthers);
}

function isBehindOthers(marker: ScopeMarker): marker is Arrival {
  return marker instanceof Arrival && marker.isBehindOthers;
}
