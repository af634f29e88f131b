import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { context, SpanStatusCode, trace, type Attributes } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  AggregationTemporality,
  DataPointType,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
  type DataPoint,
  type MetricData,
} from '@opentelemetry/sdk-metrics';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace';
import type { Lock, LockOptions } from 'nestjs-redis-lock';
import { RedisLockTelemetryModule, type RedisLockTelemetryOptions } from 'nestjs-redis-lock/opentelemetry';
import { keyOf } from '../../../../lib/locks/stores/redis/redis-keys.js';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';
import { sendCommand } from '../../../support/send-command.js';
import { uniqueKey } from '../../../support/unique-key.js';
import { rejection } from '../../../support/watch.js';

/** Longer than any test: metrics are exported on request. */
const EXPORT_INTERVAL_MS = 60_000;

describe('nestjs-redis-lock/opentelemetry', () => {
  const url = process.env.TEST_REDIS_URL ?? '';
  let metricExporter: InMemoryMetricExporter;
  let meterProvider: MeterProvider;
  let spanExporter: InMemorySpanExporter;
  let tracerProvider: TracerProvider;
  let nest: NestContext;
  let key: string;

  const start = (options: RedisLockTelemetryOptions): Promise<NestContext> =>
    startContext({ imports: [RedisLockTelemetryModule.forRoot(options)], lock: { keyPrefix: 'lock:' } });

  beforeEach(async () => {
    key = uniqueKey('secret');
    metricExporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
    const reader = new PeriodicExportingMetricReader({
      exporter: metricExporter,
      exportIntervalMillis: EXPORT_INTERVAL_MS,
    });
    meterProvider = new MeterProvider({ readers: [reader] });
    spanExporter = new InMemorySpanExporter();
    tracerProvider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spanExporter })] });
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    nest = await start({ meterProvider, tracerProvider });
  });
  afterEach(async () => {
    context.disable();
    await Promise.all([meterProvider.shutdown(), tracerProvider.shutdown()]);
  });

  async function metrics(): Promise<Record<string, MetricData>> {
    metricExporter.reset();
    await meterProvider.forceFlush();
    const all = metricExporter.getMetrics().flatMap(({ scopeMetrics }) => scopeMetrics.flatMap((each) => each.metrics));
    return Object.fromEntries(all.map((metric) => [metric.descriptor.name, metric]));
  }

  /** The attributes and the value or count of each data point of a metric. */
  async function pointsOf(name: string): Promise<[Attributes, number][]> {
    const points = ((await metrics())[`nestjs_redis_lock.${name}`]?.dataPoints ?? []) as DataPoint<any>[];
    return points.map(({ attributes, value }) => [attributes, typeof value === 'number' ? value : value.count]);
  }

  const spans = (operation: string): ReadableSpan[] =>
    spanExporter.getFinishedSpans().filter(({ name }) => name.startsWith(operation));

  const label = { 'nestjs_redis_lock.label': 'order' };
  const outcome = (word: string, more: Attributes = {}): Attributes => ({
    ...label,
    'nestjs_redis_lock.outcome': word,
    ...more,
  });

  it('counts calls by outcome and reason, and measures in seconds how long they waited and held', async () => {
    const begin = performance.now();
    await nest.locks.withLock(key, { label: 'order' }, async () => {
      await nest.locks.tryAcquire(key, { label: 'order', reentry: 'wait' });
      await rejection(nest.locks.acquire(key, { label: 'order' }));
    });
    expect(await pointsOf('calls')).toEqual([
      [outcome('held'), 1],
      [outcome('busy'), 1],
      [outcome('refused', { 'nestjs_redis_lock.reason': 'reentry' }), 1],
    ]);
    expect(await pointsOf('wait.duration')).toEqual([
      [outcome('held', { 'nestjs_redis_lock.hand_over': 'asked' }), 1],
      [outcome('busy'), 1],
      [outcome('refused'), 1],
    ]);
    expect(await pointsOf('hold.duration')).toEqual([[outcome('released'), 1]]);
    for (const name of ['wait', 'hold']) {
      const { descriptor, dataPointType, dataPoints } = (await metrics())[`nestjs_redis_lock.${name}.duration`]!;
      expect([descriptor.unit, dataPointType]).toEqual(['s', DataPointType.HISTOGRAM]);
      const longest = Math.max(...(dataPoints as DataPoint<any>[]).map(({ value }) => value.sum as number));
      expect(longest).toBeGreaterThan(0);
      expect(longest).toBeLessThan((performance.now() - begin) / 1_000);
    }
  });

  it.each<[string, LockOptions, holders: number]>([
    ['plain', {}, 1],
    ['permits', { permits: 3 }, 3],
    ['shared', { shared: true }, 3],
  ])('counts current holders and waiters, and has a span for each holder: %s', async (_, options, count) => {
    const acquire = (): Promise<Lock> => nest.locks.acquire(key, { label: 'order', ...options });
    const held = await Promise.all(Array.from({ length: count }, acquire));
    const writer = nest.locks.acquire(key, { label: 'order' });
    expect(await pointsOf('held')).toEqual([[label, count]]);
    expect(await pointsOf('waiting')).toEqual([[label, 1]]);
    await Promise.all(held.map((lock) => lock.release()));
    await (await writer).release();
    expect(await pointsOf('held')).toEqual([[label, 0]]);
    expect(await pointsOf('waiting')).toEqual([[label, 0]]);
    expect(await pointsOf('hold.duration')).toEqual([[outcome('released'), count + 1]]);
    expect([spans('acquire order'), spans('hold order')]).toMatchObject([{ length: count + 1 }, { length: count + 1 }]);
  });

  it('counts the outcomes of jobs by label, and has their duration and last success in seconds', async () => {
    const begin = Date.now();
    const options = { due: new Date(begin), label: 'order' };
    await rejection(nest.locks.runOnce(`${key}:1`, options, () => Promise.reject(new Error('refused'))));
    await nest.locks.runOnce(`${key}:1`, options, () => undefined);
    await nest.locks.runOnce(`${key}:2`, { ...options, due: new Date(0) }, () => undefined);
    expect(await pointsOf('job.last_success')).toEqual([]);

    await nest.locks.runOnce(`${key}:3`, options, async () => {
      const startedAt = Date.now();
      await eventually(() => Date.now() - startedAt > 20);
    });
    // An exporter that pushes sends its last metrics after the app has closed.
    await nest.app.close();

    expect(await pointsOf('job.runs')).toEqual([
      [outcome('failed'), 1],
      [outcome('skipped', { 'nestjs_redis_lock.reason': 'elsewhere' }), 1],
      [outcome('missed', { 'nestjs_redis_lock.reason': 'late' }), 1],
      [outcome('succeeded'), 1],
    ]);
    expect(await pointsOf('job.duration')).toEqual([
      [outcome('failed'), 1],
      [outcome('succeeded'), 1],
    ]);
    const { sum } = (await metrics())['nestjs_redis_lock.job.duration']!.dataPoints[1]!.value as { sum: number };
    expect(sum).toBeGreaterThanOrEqual(0.02);
    expect(sum).toBeLessThanOrEqual((Date.now() - begin) / 1_000);
    const [attributes, seconds] = (await pointsOf('job.last_success'))[0]!;
    expect(attributes).toEqual(label);
    expect(seconds).toBeGreaterThan(begin / 1_000);
    expect(seconds).toBeLessThanOrEqual(Date.now() / 1_000);
  });

  it('counts a lock once if its release finds another owner', async () => {
    const lock = await nest.locks.acquire(key, { label: 'order', ttl: 60_000 });
    await sendCommand(url, 'SET', `lock:${key}`, 'a stranger', 'PX', 60_000);
    expect(await lock.release()).toBe('stolen');
    expect(await pointsOf('held')).toEqual([[label, 0]]);
    expect(await pointsOf('losses')).toEqual([[{ ...label, 'nestjs_redis_lock.reason': 'stolen' }, 1]]);
    expect(await pointsOf('hold.duration')).toEqual([[outcome('released'), 1]]);
  });

  it('distinguishes locks that have the same key and token in the Redis of two services', async () => {
    const other = await startContext({ lock: { keyPrefix: 'other:' } });
    const fence = Date.now() * 1_000 + 60_000_000;
    for (const prefix of ['lock:', 'other:'])
      await sendCommand(url, 'SET', keyOf({ clientPrefix: '', prefix }, key, 'fence'), fence, 'PX', 60_000);
    const held = await Promise.all([nest, other].map(({ locks }) => locks.acquire(key, { label: 'order' })));
    expect(held[0]?.fencingToken).toBe(held[1]?.fencingToken);
    await Promise.all(held.map((lock) => lock.release()));
    expect(await pointsOf('held')).toEqual([[label, 0]]);
    expect(spans('hold order')).toHaveLength(2);
  });

  it('makes the spans of a lock children of the span of its caller, also after a hand-over', async () => {
    const tracer = tracerProvider.getTracer('test');
    const work = (name: string): Promise<string> =>
      tracer.startActiveSpan(name, async (span) => {
        const lock = await nest.locks.acquire(key, { label: 'order', reentry: 'wait' });
        await eventually(async () => name !== 'one' || (await nest.locks.inspect(key))?.waiting === 1);
        await lock.release();
        span.end();
        return span.spanContext().spanId;
      });
    const one = work('one');
    await eventually(async () => (await nest.locks.inspect(key)) !== null);
    const parents = await Promise.all([one, work('two')]);
    for (const operation of ['acquire order', 'hold order']) {
      expect(spans(operation).map(({ parentSpanContext }) => parentSpanContext?.spanId)).toEqual(parents);
      expect(spans(operation).map(({ status }) => status.code)).toEqual([SpanStatusCode.UNSET, SpanStatusCode.UNSET]);
    }
    expect(spans('hold').map(({ attributes }) => attributes['nestjs_redis_lock.hand_over'])).toEqual([
      'asked',
      'local',
    ]);
    const [acquired, held] = [spans('acquire')[1], spans('hold')[1]];
    expect(acquired?.attributes).toEqual(outcome('held'));
    expect(held?.startTime[0]).toBeGreaterThanOrEqual(acquired?.endTime[0] ?? Infinity);
  });

  it('marks spans of refused callers and lost locks as errors, but not those of taken locks', async () => {
    const lock = await nest.locks.acquire(key, { label: 'order' });
    await nest.locks.tryAcquire(key, { label: 'order', reentry: 'wait' });
    await rejection(nest.locks.acquire(key, { signal: AbortSignal.abort(), label: 'order' }));
    await nest.locks.forceRelease(key);
    await lock.release();
    expect(spans('').map(({ name, status, attributes }) => [name, status.code, attributes['error.type']])).toEqual([
      ['acquire order', SpanStatusCode.UNSET, undefined],
      ['acquire order', SpanStatusCode.UNSET, undefined],
      ['acquire order', SpanStatusCode.ERROR, 'aborted'],
      ['hold order', SpanStatusCode.ERROR, 'LOCK_LOST'],
    ]);
  });

  it('puts no key into metrics and spans', async () => {
    await nest.locks.withLock(key, { label: 'order' }, async () => {
      await nest.locks.tryAcquire(key, { reentry: 'wait' });
      await rejection(nest.locks.acquire(key));
      await nest.locks.forceRelease(key);
    });
    await metrics();
    const sent = spans('').map(({ name, attributes, events, status }) => ({ name, attributes, events, status }));
    const all = JSON.stringify([sent, metricExporter.getMetrics()]);
    expect(all).toContain('order');
    expect(all).not.toContain(key);
  });

  it('stops when its app closes', async () => {
    await nest.app.close();
    const other = await startContext({});
    await other.locks.withLock(key, async () => undefined);
    await other.locks.runOnce(key, { due: new Date() }, () => undefined);
    expect(await pointsOf('calls')).toEqual([]);
    expect(await pointsOf('job.runs')).toEqual([]);
    expect(spans('')).toEqual([]);
  });

  it.each(['meterProvider', 'tracerProvider'] as const)('works without a %s', async (missing) => {
    await nest.app.close();
    nest = await start({ meterProvider, tracerProvider, [missing]: false });
    await nest.locks.withLock(key, async () => undefined);
    expect([(await pointsOf('calls')).length, spans('').length]).toEqual(missing === 'meterProvider' ? [0, 2] : [1, 0]);
  });

  it('accepts booleans as strings', async () => {
    await nest.app.close();
    trace.setGlobalTracerProvider(tracerProvider);
    for (const text of ['false', '"TRUE"']) {
      nest = await start({ meterProvider: 'false', tracerProvider: text } as object);
      await nest.locks.withLock(key, async () => undefined);
      await nest.app.close();
    }
    trace.disable();
    expect(spans('').map(({ name }) => name)).toEqual(['acquire lock', 'hold lock']);
  });

  it('uses the global providers by default', async () => {
    await nest.app.close();
    trace.setGlobalTracerProvider(tracerProvider);
    nest = await start({ meterProvider: false });
    await nest.locks.withLock(key, async () => undefined);
    trace.disable();
    expect(spans('').map(({ name }) => name)).toEqual(['acquire lock', 'hold lock']);
  });
});
