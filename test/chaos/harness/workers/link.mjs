import { now } from '../clock.mjs';

// A worker reports to its parent process, which keeps the history and checks tokens. It exits if the parent is gone.
process.on('disconnect', () => process.exit());

const pending = new Map();
const handlers = { ack: ({ id, isAccepted }) => settle(id, isAccepted) };
let asked = 0;

process.on('message', (message) => handlers[message.type](message));

function settle(id, isAccepted) {
  pending.get(id)(isAccepted);
  pending.delete(id);
}

export function report(message) {
  if (process.connected) process.send(message);
}

/** Resolves with whether the register accepts the write. */
export function write(message) {
  asked += 1;
  const id = asked;
  return new Promise((resolve) => {
    pending.set(id, resolve);
    report({ type: 'write', id, ...message });
  });
}

export function on(type, handler) {
  handlers[type] = handler;
}

let wants = 0;

/**
 * Reports that a call starts to wait at `at`, for up to `maxWaitMs` ms. Returns a function that reports the end of the
 * wait. The start is reported separately, so that the history also shows calls that never end.
 */
export function reportWant(worker, { keys, options: { permits, shared } = {}, maxWaitMs = Infinity, at }) {
  wants += 1;
  const id = `${worker}/${wants}`;
  // JSON has no infinite numbers.
  const until = maxWaitMs === Infinity ? undefined : at + maxWaitMs;
  report({ type: 'wanting', id, keys, options: { permits, shared }, until, at });
  return () => report({ type: 'wantsNoLonger', id, at: now() });
}
