/*
 * Keeps the acquisitions of messages in the order in which those messages arrived.
 *
 * One read from a socket may bring several messages. Each reaches its lock after a number of microtasks that depends
 * on its handler, so a later one can get there first. Messages that arrive before the microtasks have run out form a
 * *burst*. Only its first message acquires at once. The acquisitions of the others are held back until the burst ends,
 * and then start in the order of arrival. Nothing else is delayed, and a burst ends before the next I/O.
 */
import { AsyncResource } from 'node:async_hooks';
import { afterPromises, inMicrotask, realNextTick } from '../time/real-time.js';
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

  /** Returns the position of a new message, from 0. */
  add(): number {
    return this.#size++;
  }

  holdBack(acquisition: HeldBack): void {
    this.#heldBack.push(acquisition);
    endBurstWithoutTick();
  }

  /**
   * Ends the burst once the microtask queue is empty, which is when Node runs a `nextTick()` callback scheduled from a
   * microtask. If another such callback has added a message in the meantime, this waits again.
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
let isEndScheduled = false;

/**
 * Schedules a fallback that ends the burst slightly later. It is needed if fake timers were installed before this
 * package was loaded, because the `nextTick()` callback then never runs.
 */
function endBurstWithoutTick(): void {
  if (isEndScheduled) return;

  isEndScheduled = true;
  afterPromises(() => {
    isEndScheduled = false;
    latestBurst?.end();
  });
}

/** A message's position among those that arrive with it. Create it when the message arrives. */
export class Arrival implements ScopeMarker {
  readonly lock = undefined;
  scope: Scope | undefined;

  readonly #burst: Burst;
  readonly #position: number;

  constructor() {
    if (latestBurst === undefined || latestBurst.isOver) latestBurst = new Burst();
    this.#burst = latestBurst;
    this.#position = latestBurst.add();
  }

  get isOver(): boolean {
    return this.#burst.isOver;
  }

  /** Whether an earlier message may still be on its way to a lock. */
  get isBehindOthers(): boolean {
    return this.#position > 0 && !this.isOver;
  }

  /** Runs code of the message. Performance: an async context slows down all promises, so a lone message gets none. */
  run<T>(body: () => T): T {
    return this.isBehindOthers ? runWithMarker(this, body) : body();
  }

  /** Calls `acquire` when the burst ends, in the present async context. */
  holdBack<T>(acquire: () => Promise<T>): Promise<T> {
    const context = new AsyncResource('nestjs-redis-lock:arrival');

    return new Promise((resolve, reject) => {
      const start = (): void => {
        try {
          context.runInAsyncScope(acquire).then(resolve, reject);
        } catch (error) {
          // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- thrown by our own checks
          reject(error);
        }
      };
      this.#burst.holdBack({ position: this.#position, start });
    });
  }
}

/** The arrival of the running code, if its acquisitions have to be held back. */
export function arrivalBehindOthers(): Arrival | undefined {
  return findMarker(isBehindOthers);
}

function isBehindOthers(marker: ScopeMarker): marker is Arrival {
  return marker instanceof Arrival && marker.isBehindOthers;
}
