import { expect, it, jest } from '@jest/globals';
import { eventually } from '../../../../support/eventually.js';

/** A heap of 100 bytes, because a real one collects at any time. `listeners-on-a-small-heap` has the real ones. */
const heap = { live: 0, garbage: 0 };

jest.unstable_mockModule('../../../../../lib/util/heap.js', () => ({
  memoryLimits: () => ({ heap: 100, external: 100 }),
  memoryUse: () => ({ heap: heap.live + heap.garbage, external: 0 }),
  heapPagesSize: () => heap.live + heap.garbage,
  collectGarbage: () => void (heap.garbage = 0),
}));
const { MemoryGauge } = await import('../../../../../lib/locks/engine/calls/memory-gauge.js');

it('ends a shortage when the app drops its data, although the heap does not change until a collection', async () => {
  const gauge = new MemoryGauge();
  expect(gauge.read()).toBe('ample');
  void gauge.track(new Promise(() => undefined));

  heap.live = 95;
  expect(gauge.read()).toBe('exhausted');

  Object.assign(heap, { live: 5, garbage: 90 });
  await eventually(() => gauge.read() === 'ample');
});
