import { now } from '../clock.mjs';
import { report } from './link.mjs';

const TICK_MS = 25;
/** If a tick is later than this, the process was stopped or blocked, or got no CPU time. */
const LATE_MS = 15;
const TICKS_PER_BEAT = 3;

/** A worker's heartbeat. It reports which locks are still held, how calls have ended, and when the process paused. */
export class Pulse {
  #held = new Map();
  #pauses = [];
  #counts = {};
  #lastTick = now();
  #ticks = 0;

  start() {
    setInterval(() => this.#tick(), TICK_MS).unref();
  }

  watch(id, lock) {
    this.#held.set(id, lock);
  }

  unwatch(id) {
    this.#held.delete(id);
  }

  count(name) {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
  }

  #tick() {
    const at = now();
    if (at - this.#lastTick > TICK_MS + LATE_MS) this.#pauses.push([this.#lastTick, at]);
    this.#lastTick = at;
    this.#ticks += 1;
    if (this.#ticks % TICKS_PER_BEAT === 0) this.#beat();
  }

  #beat() {
    const at = now();
    const held = [...this.#held].filter(([, lock]) => lock.isHeld).map(([id]) => id);
    report({ type: 'beat', at, held, pauses: this.#pauses, counts: this.#counts });
    this.#pauses = [];
    this.#counts = {};
  }
}
