import { IntrusiveList, type ListLinks } from '../util/intrusive-list.js';
import { SuspendAwareTime } from './suspend-aware-time.js';
import type { Clock } from './clock.js';

/**
 * The longest delay of the timer. Node's timers stand still while the machine is suspended, so the clock looks at the
 * time at least this often.
 */
const LONGEST_SLEEP_MS = 1_000;

/** For this many alarms that are set, the clock may ring a millisecond late. */
const ALARMS_PER_MS = 1_000;

/** A class, because V8 creates object literals that tend to live long in its old space, and their callbacks with them. */
class TimerEntry implements ListLinks<TimerEntry> {
  previous: TimerEntry | undefined;
  next: TimerEntry | undefined;
  /** It rang, or was cleared. */
  isOver = false;

  /** `jumped`: for a steady alarm, how far the time had jumped when `at` was set. */
  constructor(
    readonly at: number,
    readonly callback: () => void,
    readonly keepsAlive: boolean,
    readonly jumped: number | undefined,
  ) {}
}

/**
 * The clock of this process, with one timer of Node for all alarms. Most alarms guard a command, a wait or a lease, and
 * are cleared within a round trip. With timers of Node, that would cost more than the rest of the engine. So setting
 * and clearing an alarm is cheap, and the clock searches all of them when one may ring.
 */
export class SingleTimerClock implements Clock {
  readonly #alarms = new IntrusiveList<TimerEntry>();
  #keepers = 0;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Infinity;
  readonly #time = new SuspendAwareTime();

  now(): number {
    return this.#time.now();
  }

  get jumpedMs(): number {
    return this.#time.jumpedMs;
  }

  epoch(): number {
    return Date.now();
  }

  setTimer(delay: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): TimerEntry {
    return this.setTimerAt(this.now() + delay, callback, keepAlive, pace);
  }

  setTimerAt(at: number, callback: () => void, keepAlive: 'process' | 'background', pace?: 'steady'): TimerEntry {
    const alarm = new TimerEntry(at, callback, keepAlive === 'process', pace === 'steady' ? this.jumpedMs : undefined);
    this.#alarms.add(alarm);
    if (at < this.#timerAt) this.#arm(at);
    if (alarm.keepsAlive && (this.#keepers += 1) === 1) this.#timer?.ref();
    return alarm;
  }

  /** The timer stays: an unnecessary ring is cheaper than setting it again. */
  clearTimer(alarm: TimerEntry | undefined): void {
    if (alarm === undefined || alarm.isOver) return;
    alarm.isOver = true;
    this.#alarms.remove(alarm);
    if (alarm.keepsAlive && (this.#keepers -= 1) === 0) this.#timer?.unref();
  }

  /** Node reads sockets between its timers and its immediates. */
  afterReads(callback: () => void): void {
    setImmediate(callback);
  }

  #arm(at: number): void {
    clearTimeout(this.#timer);
    this.#timerAt = at;
    // Searching many alarms takes longer, so it is done less often.
    const wait = Math.ceil(at - this.now()) + Math.floor(this.#alarms.size / ALARMS_PER_MS);
    // An alarm may have become due while others rang. Node warns of a negative delay.
    const delay = Math.max(0, Math.min(wait, LONGEST_SLEEP_MS));
    this.#timer = setTimeout(() => this.#ring(), delay);
    if (this.#keepers === 0) this.#timer.unref();
  }

  #ring(): void {
    const now = this.now();
    const due: TimerEntry[] = [];
    let next = Infinity;
    for (let alarm = this.#alarms.first; alarm !== undefined; alarm = alarm.next) {
      const at = this.#dueAt(alarm);
      if (at <= now) due.push(alarm);
      else if (at < next) next = at;
    }
    this.#timerAt = Infinity;
    if (next < Infinity) this.#arm(next);
    try {
      for (const alarm of due.sort((one, other) => this.#dueAt(one) - this.#dueAt(other))) {
        if (alarm.isOver) continue;
        this.clearTimer(alarm);
        alarm.callback();
      }
    } finally {
      // If a callback threw, the others are still due.
      if (due.some(({ isOver }) => !isOver)) this.#arm(now);
    }
  }

  /** A steady alarm rings later by as much as the time has jumped since. */
  #dueAt({ at, jumped }: TimerEntry): number {
    return jumped === undefined ? at : at + this.jumpedMs - jumped;
  }
}
