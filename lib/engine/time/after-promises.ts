import { MessageChannel } from 'node:worker_threads';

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
