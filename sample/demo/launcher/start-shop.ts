import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { ShopSettings } from '../shop-settings.js';

const ENTRY = fileURLToPath(import.meta.resolve('../shop-process.js'));

export interface RunningShop {
  readonly child: ChildProcess;
  /** The address, once the process listens. Rejects if the process ends before that. */
  readonly url: Promise<string>;
  /** Resolves when the process has ended, for whatever reason. */
  readonly exited: Promise<unknown>;
}

/** Starts a shop process, which exits when the launcher does. */
export function startShop(settings: ShopSettings): RunningShop {
  const { name, controlUrl, redisUrl = 'memory:' } = settings;
  const env = { ...process.env, REDIS_URL: redisUrl, SHOP_NAME: name, CONTROL_URL: controlUrl };
  // The child is detached, so that ctrl-c only reaches the launcher, which then shuts the shops down in order.
  const child = fork(ENTRY, { env, detached: true });
  const exited = once(child, 'exit');
  const url = Promise.race([
    once(child, 'message').then(([port]) => `http://127.0.0.1:${port as number}`),
    exited.then(() => Promise.reject(new Error(`${name} did not start.`))),
  ]);
  url.catch(() => undefined); // Avoids an unhandled rejection if no caller awaits `url`.
  return { child, url, exited };
}
