import { setTimeout as sleep } from 'node:timers/promises';
import { now } from '../harness/clock.mjs';
import { holdersIn } from './holders.mjs';

const POLL_MS = 40;

/**
 * Polls the locks and records their holders. `read()` resolves with the value of each of the `keys`, in their order.
 * A value is `undefined` if it is not known. Returns a function that stops the watch.
 */
export function watchPlaces({ keys, read, history }) {
  let isOver = false;
  const look = async () => {
    for (; !isOver; await sleep(POLL_MS)) {
      const at = now();
      const values = await read().catch(() => undefined);
      keys.forEach((key, index) => {
        const value = values?.[index];
        history.looked(key, at, value === undefined ? undefined : holdersIn(value).map(({ permits }) => permits));
      });
    }
  };
  const looking = look();
  return () => {
    isOver = true;
    return looking;
  };
}
