/*
 * The ways past the fake timers of an app's tests. Leases and waits follow the `Clock`, so a test can advance them. But
 * no test advances its timers to flush a socket or to deliver a result, so such steps are scheduled here.
 */
import * as workerThreads from 'node:worker_threads';
import { unmocked } from '../util/builtin.js';

const { MessageChannel } = unmocked('node:worker_threads', workerThreads);

// These three are only real if the package is loaded before the fake timers are installed.
export const realNextTick = process.nextTick.bind(process);
export const realSetImmediate = setImmediate;
export const realNow = performance.now.bind(performance);

const RESOLVED = Promise.resolve();

/** Like `queueMicrotask()`, which fake timers replace. They leave promises alone. */
export function inMicrotask(callback: () => void): void {
  void RESOLVED.then(callback);
}

/**
 * Calls back after all pending microtasks, and those that they start, when the event loop next polls for I/O. Fake
 * timers replace `setImmediate()` and `process.nextTick()`, also in Node's own modules, but they leave message ports alone.
 */
export function afterPromises(callback: () => void): void {
  const { port1, port2 } = new MessageChannel();
  port1.once('message', () => {
    port1.close();
    callback();
  });
  port2.postMessage(undefined);
}

/** Node has this since version 16, but TypeScript only declares it for ES2024. */
interface AsyncAtomics {
  waitAsync(cell: Int32Array, index: number, value: number, timeoutMs: number): { readonly value: unknown };
}

/** Resolves after `ms`, or with `until` if that comes first. Fake timers replace `node:timers/promises` too. */
export async function realSleep(ms: number, until?: Promise<unknown>): Promise<void> {
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  void until?.then(() => Atomics.notify(cell, 0));

  // Unlike a timer, `waitAsync()` does not keep the process alive, so an open port does that.
  const { port1: keepAlive } = new MessageChannel();
  keepAlive.ref();
  await (Atomics as unknown as AsyncAtomics).waitAsync(cell, 0, 0, ms).value;
  keepAlive.close();
}
