/** Blocks the event loop for `ms`. Sleeps instead of spinning, to leave the CPU to other processes. */
export function blockEventLoop(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
