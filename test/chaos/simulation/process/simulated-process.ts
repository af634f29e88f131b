import { permitsPrefixOf } from '../../../../lib/locks/engine/store/permits.js';
import type { Clock, Timer } from '../../../../lib/util/time/clock.js';
import type { FakeClock } from '../../../support/fake-clock.js';

/** How late a Node timer may fire. */
const LATENESS_MS = 1;

/**
 * How late a Node timer may fire after the machine was suspended. Timers stand still during a suspend, so a timer can
 * be late by its whole delay. The engine never gives a native timer a longer delay than this.
 */
const LONGEST_SLEEP_MS = 1_000;

/** The kinds of events. After a pause, the process handles its backlog kind by kind, in a random order. */
type Kind = 'timer' | 'io' | 'user' | 'after reads';

interface ProcessAlarm {
  callback: (() => void) | undefined;
}

export interface ProcessInit {
  readonly name: string;
  /** The simulation's clock, which has no drift. */
  readonly time: FakeClock;
  readonly random: () => number;
  /** The speed of the process's clock. 1 is exact. */
  readonly rate: number;
  readonly offset: number;
  readonly onThrown: (error: unknown) => void;
}

/** A process that can be blocked, suspended or killed. Its clock has drift and an offset. */
export class SimulatedProcess {
  readonly name: string;
  readonly clock: Clock;
  readonly rate: number;
  readonly time: FakeClock;
  readonly random: () => number;
  /** When the process's last pause ended. `Infinity` during a pause. */
  lastPauseAt = -Infinity;
  /** The prefix of this engine's lock values, after any permits prefix. `undefined` before the first command. */
  engineName: string | undefined;
  timerCount = 0;
  readonly #init: ProcessInit;
  #state: 'running' | 'paused' | 'catching up' | 'dead' = 'running';
  #stoppedAt = Infinity;
  /** The length of all pauses except the last one. */
  #stoppedMs = 0;
  /** No timer fires before this time. */
  #timersFrom = -Infinity;
  #backlog: { readonly kind: Kind; readonly work: () => void }[] = [];

  constructor(init: ProcessInit) {
    const { name, time, random, rate, offset } = (this.#init = init);
    this.name = name;
    this.time = time;
    this.random = random;
    this.rate = rate;
    this.clock = {
      now: () => offset + rate * time.now(),
      epoch: () => time.epoch() + offset,
      setTimer: (delay, callback) => this.#setTimer(delay / rate, callback),
      setTimerAt: (at, callback) => this.#setTimer(Math.max(0, (at - offset) / rate - time.now()), callback),
      clearTimer: (timer) => this.#clearTimer(timer),
      afterReads: (callback) => void time.setTimer(0, () => this.post('after reads', callback)),
      jumpedMs: 0,
    };
  }

  /** Whether the process is running, and has caught up on all events and timers. */
  get isCaughtUp(): boolean {
    return this.#state === 'running' && this.time.now() > this.#timersFrom;
  }

  /** The total length of all pauses, on the process's own clock. */
  get blockedMs(): number {
    return (this.#stoppedMs + this.#lastStopMs) * this.rate;
  }

  get isDead(): boolean {
    return this.#state === 'dead';
  }

  /** Whether this process's engine created the lock value. */
  made(value: string): boolean {
    return this.engineName !== undefined && value.startsWith(this.engineName, permitsPrefixOf(value).length);
  }

  /** Lets the process handle an event, as soon as it can. */
  post(kind: Kind, work: () => void): void {
    if (this.#state === 'dead') return;
    if (kind === 'timer' && this.time.now() < this.#timersFrom)
      return void this.time.setTimer(this.#timersFrom - this.time.now(), () => this.post(kind, work));
    if (this.#state === 'running') return this.#run(work);
    this.#backlog.push({ kind, work });
  }

  /** A sleep in application code. Unlike the engine's timers, it does not count in `timerCount`. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.setTimer(ms, () => this.post('user', resolve)));
  }

  /** Blocks the process's event loop. */
  pause(ms: number): void {
    if (this.#state !== 'running') return;
    this.#state = 'paused';
    this.#stoppedMs += this.#lastStopMs;
    this.#stoppedAt = this.time.now();
    this.lastPauseAt = Infinity;
    this.time.setTimer(ms, () => this.#resume());
  }

  /** Suspends the machine. Afterwards, the clock has jumped, and the process handles I/O before its timers fire. */
  suspend(ms: number): void {
    if (this.#state !== 'running') return;
    this.pause(ms);
    this.#timersFrom = Math.max(this.#timersFrom, this.time.now() + ms + this.random() * LONGEST_SLEEP_MS);
  }

  die(): void {
    this.#state = 'dead';
    this.#backlog = [];
    this.timerCount = 0;
  }

  get #lastStopMs(): number {
    return Math.max(0, Math.min(this.time.now(), this.lastPauseAt) - this.#stoppedAt);
  }

  #resume(): void {
    if (this.#state !== 'paused') return;
    this.lastPauseAt = Math.max(this.time.now(), this.#timersFrom);
    this.#state = 'catching up';
    const order = (['timer', 'io', 'user'] as const)
      .map((kind) => ({ kind, rank: this.random() }))
      .sort((one, other) => one.rank - other.rank);
    const backlog = this.#backlog;
    this.#backlog = [...order.map(({ kind }) => kind), 'after reads'].flatMap((kind) =>
      backlog.filter((each) => each.kind === kind),
    );
    this.#catchUp();
  }

  /** Handles the backlog one event at a time, and lets each event's promises settle before the next. */
  #catchUp(): void {
    if (this.#state !== 'catching up') return;
    const next = this.#backlog.shift();
    if (next === undefined) {
      this.#state = 'running';
      return;
    }
    this.#run(next.work);
    this.time.setTimer(0, () => this.#catchUp());
  }

  #run(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#init.onThrown(error);
    }
  }

  #setTimer(delay: number, callback: () => void): ProcessAlarm {
    const alarm: ProcessAlarm = { callback };
    this.timerCount += 1;
    const ring = (): void => {
      if (alarm.callback === undefined) return;
      this.#clearTimer(alarm);
      callback();
    };
    this.time.setTimer(delay + LATENESS_MS * this.random(), () => this.post('timer', ring));
    return alarm;
  }

  #clearTimer(timer: Timer): void {
    const alarm = timer as ProcessAlarm | undefined;
    if (alarm?.callback === undefined) return;
    alarm.callback = undefined;
    this.timerCount -= 1;
  }
}
