import type { Meter } from '@opentelemetry/api';
import { listen } from '../../nest/events/listen.js';
import { attributesOf, NAMESPACE } from './attributes.js';

/** In seconds, from a poll that finds nothing to a nightly export. */
const explicitBucketBoundaries = [0.01, 0.1, 0.5, 1, 5, 15, 30, 60, 300, 900, 1_800, 3_600, 10_800, 21_600];

/** Records metrics of all jobs. The returned function stops that. */
export function startJobMetrics(meter: Meter): () => void {
  const runs = meter.createCounter(`${NAMESPACE}.job.runs`, {
    unit: '{run}',
    description: 'Runs of jobs, and ticks that did not run in this process, by outcome.',
  });
  const duration = meter.createHistogram(`${NAMESPACE}.job.duration`, {
    unit: 's',
    description: 'How long runs of jobs took.',
    advice: { explicitBucketBoundaries },
  });
  // Not an observable gauge, whose callback would be gone when the SDK exports for the last time at shutdown.
  const lastSuccess = meter.createGauge(`${NAMESPACE}.job.last_success`, {
    unit: 's',
    description: 'When a job last succeeded in this process, in seconds since 1970.',
  });

  return listen({
    'nestjs-redis-lock:job': (message) => {
      const { outcome, reason, durationMs } = message;

      runs.add(1, attributesOf(message, { outcome, reason }));
      if (durationMs !== undefined) duration.record(durationMs / 1_000, attributesOf(message, { outcome }));
      if (outcome === 'succeeded') lastSuccess.record(Date.now() / 1_000, attributesOf(message));
    },
  });
}
