import type { FakeClock } from '../../../support/fake-clock.js';
import type { SimulatedRedis } from '../redis/simulated-redis.js';
import { longestSpike, type Weather } from '../world/weather.js';

/** Above this one-way latency, a command may miss its one-second timeout, because the reply may be just as slow. */
const HIGH_LATENCY_MS = 400;
/** How long a broken connection may still deliver commands. */
const DRAIN_MS = 500;

export interface PipeInit {
  readonly time: FakeClock;
  readonly server: SimulatedRedis;
  readonly random: () => number;
  readonly weather: () => Weather;
  /** Nothing arrives before this time at either end, because an earlier connection delivers first. */
  readonly notBefore: number;
}

/** One TCP connection. It adds latency, and keeps the order in both directions until it is cut. */
export class Pipe {
  /** The direction in which data is accepted but not delivered: `there` is to the server, `back` is to the client. */
  silence: 'none' | 'there' | 'back' = 'none';
  isCut = false;
  /** Until this time, a delivery may be so slow that the client times out. */
  lateUntil = -Infinity;
  readonly #init: PipeInit;
  /** A connection belongs to one run of the server, so nothing that it carries reaches a later one. */
  readonly #runId: string;
  #lastArrival: number;
  #lastReply: number;
  /** Whether commands in flight still reach the server after the connection was cut. */
  #drains = false;
  /** The extra delay of commands that arrive after the cut, in ms. */
  #lateBy = 0;
  /** Commands that were sent while the connection was silent. They may still arrive after the cut. */
  readonly #kept: (() => void)[] = [];

  constructor(init: PipeInit) {
    this.#init = init;
    this.#runId = init.server.runId;
    this.#lastArrival = this.#lastReply = init.notBefore;
  }

  toServer(work: () => void): void {
    if (this.isCut) return;
    if (this.silence === 'there') return void this.#kept.push(work);
    const { time, server } = this.#init;
    this.#lastArrival = this.#after(this.#lastArrival);
    time.setTimer(this.#lastArrival - time.now(), () => {
      if (!this.isCut && this.#reachesServer) server.receive(work);
      else if (this.#drains) this.#deliverLate(work);
    });
  }

  toClient(work: () => void): void {
    if (this.silence !== 'none' || this.isCut) return;
    const { time } = this.#init;
    this.#lastReply = this.#after(this.#lastReply);
    time.setTimer(this.#lastReply - time.now(), () => {
      if (!this.isCut) work();
    });
  }

  cut(): void {
    const { time, random, weather } = this.#init;
    const { lateDelivery } = weather();
    this.isCut = true;
    this.#drains = (lateDelivery > 0 || random() < 0.5) && this.#lastArrival < time.now() + DRAIN_MS;
    if (!this.#drains || lateDelivery === 0) return;
    this.#lateBy = random() * lateDelivery;
    const arrival = Math.max(this.#lastArrival, time.now());
    for (const work of this.#kept) time.setTimer(arrival - time.now(), () => this.#deliverLate(work));
  }

  /** The earliest time at which the next connection may deliver. It may only overtake this one with `lateDelivery`. */
  get drainedAt(): number {
    return this.#drains && this.#lateBy === 0 ? this.#lastArrival : this.#init.notBefore;
  }

  get #reachesServer(): boolean {
    const { server } = this.#init;
    return server.isUp && server.runId === this.#runId;
  }

  #deliverLate(work: () => void): void {
    const { time, server } = this.#init;
    const arrive = (): void => (this.#reachesServer ? server.receive(work) : undefined);
    if (this.#lateBy === 0) arrive();
    else time.setTimer(this.#lateBy, arrive);
  }

  #after(last: number): number {
    const { time, random, weather } = this.#init;
    const { latency, spikes } = weather();
    const ms = random() * (random() < spikes ? longestSpike(latency) : latency);
    const arrival = Math.max(last, time.now() + ms);
    if (arrival - time.now() > HIGH_LATENCY_MS) this.lateUntil = Math.max(this.lateUntil, arrival);
    return arrival;
  }
}
