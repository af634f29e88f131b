import type { Attributes, Counter, Histogram, Meter, UpDownCounter } from '@opentelemetry/api';
import type {
  LockBusyMessage,
  LockRefusedMessage,
  LockReleasedMessage,
} from '../../api/interfaces/lock-events.interface.js';
import { listen } from '../../nest/events/listen.js';
import { attributesOf, NAMESPACE } from './attributes.js';
import { startJobMetrics } from './job-metrics.js';

/** In seconds, from a hand-over within the process to a lock with many waiting callers. */
const explicitBucketBoundaries = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

/** Records metrics of all locks and jobs. The returned function stops that. */
export function startMetrics(meter: Meter): () => void {
  const histogram = (name: string, description: string): Histogram =>
    meter.createHistogram(`${NAMESPACE}.${name}`, { description, unit: 's', advice: { explicitBucketBoundaries } });
  const counter = (name: string, unit: string, description: string): Counter =>
    meter.createCounter(`${NAMESPACE}.${name}`, { unit, description });

  const wait = histogram('wait.duration', 'How long callers waited for a lock, whether they got it or not.');
  const hold = histogram('hold.duration', 'How long holders had a lock.');
  const calls = counter('calls', '{call}', 'Calls that asked for a lock, by outcome.');
  const losses = counter('losses', '{lock}', 'Locks that were lost while they were held.');
  const skips = counter('skips', '{call}', 'Calls of methods that did not run, or ran without their lock.');
  const relays = counter('relays', '{lock}', 'Locks passed on to another process.');
  const outages = counter('outages', '{outage}', 'Times that the connection to Redis failed.');

  const tally = (name: string, unit: string, description: string): Tally =>
    new Tally(meter.createUpDownCounter(`${NAMESPACE}.${name}`, { unit, description }));
  const held = tally('held', '{lock}', 'Locks that this process holds.');
  const waiting = tally('waiting', '{call}', 'Calls that ask or wait for a lock.');

  const onNotAcquired = (message: LockBusyMessage | LockRefusedMessage, outcome: string, reason?: string): void => {
    calls.add(1, attributesOf(message, { outcome, reason }));
    wait.record(message.waitedMs / 1_000, attributesOf(message, { outcome }));
  };
  const onHoldEnded = (message: LockReleasedMessage, outcome: string): void => {
    // All events of one hold carry the same `keys` array, which identifies it. If a release finds that the lease is
    // gone, both `released` and `lost` may be published. Only the first one records the duration.
    if (held.tryEnd(message.keys)) hold.record(message.heldMs / 1_000, attributesOf(message, { outcome }));
  };

  const stop = listen({
    'tracing:nestjs-redis-lock:acquire:start': (message) => waiting.begin(message, attributesOf(message)),
    'tracing:nestjs-redis-lock:acquire:asyncEnd': (message) => waiting.tryEnd(message),
    'nestjs-redis-lock:held': (message) => {
      held.begin(message.keys, attributesOf(message));
      calls.add(1, attributesOf(message, { outcome: 'held' }));
      wait.record(message.waitedMs / 1_000, attributesOf(message, { outcome: 'held', hand_over: message.handOver }));
    },
    'nestjs-redis-lock:busy': (message) => onNotAcquired(message, 'busy'),
    'nestjs-redis-lock:refused': (message) => onNotAcquired(message, 'refused', message.reason),
    'nestjs-redis-lock:released': (message) => onHoldEnded(message, 'released'),
    'nestjs-redis-lock:lost': (message) => {
      losses.add(1, attributesOf(message, { reason: message.reason }));
      onHoldEnded(message, 'lost');
    },
    'nestjs-redis-lock:skipped': (message) =>
      skips.add(1, attributesOf(message, { outcome: 'skipped', reason: message.reason })),
    'nestjs-redis-lock:unprotected': (message) =>
      skips.add(1, attributesOf(message, { outcome: 'unprotected', reason: 'backend' })),
    'nestjs-redis-lock:relayed': (message) => relays.add(1, attributesOf(message)),
    'nestjs-redis-lock:backend-down': (message) => outages.add(1, attributesOf(message)),
  });

  const stopJobMetrics = startJobMetrics(meter);
  return () => {
    stop();
    stopJobMetrics();
    held.endAll();
    waiting.endAll();
  };
}

/**
 * A gauge of things that begin and end, such as held locks. Each is identified by an object, so that it is subtracted
 * once, with the attributes with which it was added.
 */
class Tally {
  readonly #counted = new Map<object, Attributes>();

  constructor(private readonly counter: UpDownCounter) {}

  begin(id: object, attributes: Attributes): void {
    this.#counted.set(id, attributes);
    this.counter.add(1, attributes);
  }

  /** Returns whether it was still counted. */
  tryEnd(id: object): boolean {
    const attributes = this.#counted.get(id);
    if (attributes !== undefined) this.counter.add(-1, attributes);
    return this.#counted.delete(id);
  }

  endAll(): void {
    for (const id of this.#counted.keys()) this.tryEnd(id);
  }
}
