/*
 * Helpers that bypass an app's fake timers. Leases and waits follow the `Clock`, so a test can advance them. But no
 * test advances its timers to flush a socket or to deliver a result, so such steps are scheduled here.
 */

// An app's test may mock this module. That would affect an import, but not `getBuiltinModule()`.
const { MessageChannel } = process.getBuiltinModule('node:worker_threads');

// These are Node's real functions only if this package is loaded before a test installs fake timers.
export const realNextTick = process.nextTick.bind(process);
export const realSetImmediate = setImmediate;
export const realNow = performance.now.bind(performance);

const RESOLVED = Promise.resolve();

/** Like `queueMicrotask()`, but works under fake timers, which replace that function and not promises. */
export function inMicrotask(callback: () => void): void {
  void RESOLVED.then(callback);
}

/**
 * Calls back after all pending microtasks and those that they start, when the event loop next polls for I/O. Uses a
 * message port, because fake timers replace `setImmediate()` and `process.nextTick()`, even in Node's own modules.
 */
export function afterPromises(callback: () => void): void {
  const { port1, port2 } = new MessageChannel();
  port1.once('message', () => {
    port1.close();
    callback();
  });
  port2.postMessage(undefined);
}

/** Sleeps for `ms` of real time, or until `until` resolves. Avoids `node:timers/promises`, which tests also fake. */
export async function realSleep(ms: number, until?: Promise<unknown>): Promise<void> {
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  void until?.then(() => Atomics.notify(cell, 0));

  // Unlike a timer, `waitAsync()` does not keep the process alive, so an open port does that.
  const { port1: keepAlive } = new MessageChannel();
  keepAlive.ref();
  await Atomics.waitAsync(cell, 0, 0, ms).value;
  keepAlive.close();
}
