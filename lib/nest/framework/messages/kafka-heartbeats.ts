/*
 * Sends Kafka heartbeats while a handler waits for a lock, because kafkajs sends none while a handler runs. A consumer
 * that is silent for `sessionTimeout` is removed from its group and cannot commit, so its message is delivered again.
 * Source: `consumer/runner.js` of kafkajs.
 */
import { nativeClock as clock, type Timer } from '../../../util/time/clock.js';

/**
 * Well below 6 s, the shortest `sessionTimeout` that brokers accept by default. Calling this often is harmless, because
 * kafkajs sends at most one heartbeat per `heartbeatInterval`.
 */
const HEARTBEAT_INTERVAL_MS = 1_000;

/** The part of Nest's `KafkaContext` that is used here. */
interface KafkaContext {
  getHeartbeat?(): (() => unknown) | undefined;
}

/** Returns `undefined` if the message did not arrive by Kafka. */
export function heartbeatsOf(context: unknown): Heartbeats | undefined {
  try {
    const send = (context as KafkaContext | undefined)?.getHeartbeat?.();
    return typeof send === 'function' ? new Heartbeats(send) : undefined;
  } catch {
    // A test of the app may pass an incomplete context.
    return undefined;
  }
}

/** Keeps the consumer of one message in its group, from `start()` until `stop()`. */
export class Heartbeats {
  /** When the next heartbeat is due. `stop()` does not reset it, or a series of short waits would never send one. */
  #nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;
  #timer: Timer;

  constructor(private readonly send: () => unknown) {}

  start(): void {
    this.#timer ??= clock.setTimerAt(this.#nextBeatAt, () => void this.#beat(), 'background');
  }

  stop(): void {
    clock.clearTimer(this.#timer);
    this.#timer = undefined;
  }

  async #beat(): Promise<void> {
    this.#nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;
    this.#timer = undefined;
    this.start();

    try {
      await this.send();
    } catch {
      // kafkajs sends its own heartbeat after the message, and rejoins the group if that fails too.
    }
  }
}
