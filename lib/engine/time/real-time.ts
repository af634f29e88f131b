/*
 * The ways past the fake timers of an app's tests. Leases and waits follow the `Clock`, so a test can advance them. But
 * no test advances its timers to flush a socket or to deliver a result, so such steps are scheduled here.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MessageChannel } from 'node:worker_threads';

// These four are only real if the package is loaded before the fake timers are installed.
export const realNextTick = process.nextTick.bind(process);
export const realSetImmediate = setImmediate;
export const realSleep = sleep;
export const realNow = performance.now.bind(performance);

const RESOLVED = Promise.resolve();

/** Like `queueMicrotask()`, which fake timers replace. They leave promises alone. */
export function inMicrotask(callback: () => void): void {
  void RESOLVED.then(callback);
}

/**
 * Calls back after all pending promise jobs, and those that they start, when the event loop next polls for I/O. Fake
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
