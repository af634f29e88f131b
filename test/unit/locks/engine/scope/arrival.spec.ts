import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, expect, it, jest } from '@jest/globals';
import { Arrival } from '../../../../../lib/locks/engine/scope/arrival.js';

afterEach(() => void jest.useRealTimers());

/** Simulates an incoming message whose handler asks for its lock after `steps` microtasks. */
async function deliver(steps: number, acquire: () => Promise<unknown>, Type = Arrival): Promise<unknown> {
  const arrival = new Type();
  for (let step = 0; step < steps; step += 1) await Promise.resolve();
  return arrival.isBehindOthers ? arrival.holdBack(acquire) : acquire();
}

it('messages that arrive in separate ticks acquire in order, and before the next I/O', async () => {
  const order: unknown[] = [];
  const deliverInTick = (id: number, steps: number): void =>
    process.nextTick(() => void deliver(steps, async () => order.push(id)));

  // Three more messages arrive just before the `nextTick()` callback that would stop ordering them behind the first.
  queueMicrotask(() => [30, 20, 10].forEach((steps, index) => deliverInTick(index + 1, steps)));
  void deliver(0, async () => order.push(0));

  await new Promise(setImmediate);
  expect(order).toEqual([0, 1, 2, 3]);
});

it('an acquisition that is held back keeps its async context, and its caller gets its error', async () => {
  const tenant = new AsyncLocalStorage<string>();
  const fail = (): never => {
    throw new Error(tenant.getStore());
  };

  const results = await Promise.allSettled(['a', 'b', 'c'].map((name) => tenant.run(name, () => deliver(1, fail))));
  expect(results).toMatchObject(['a', 'b', 'c'].map((message) => ({ reason: { message } })));
});

it('a burst ends under fake timers that were installed before the package was loaded', async () => {
  jest.useFakeTimers();
  await jest.isolateModulesAsync(async () => {
    const { Arrival: Type } = await import('../../../../../lib/locks/engine/scope/arrival.js');
    const order: number[] = [];
    await Promise.all([30, 20, 10].map((steps, id) => deliver(steps, async () => order.push(id), Type)));
    expect(order).toEqual([0, 1, 2]);
  });
});
