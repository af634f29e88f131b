import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { ShopSetting } from '../shop-setting.js';

const ENTRY = fileURLToPath(import.meta.resolve('../shop-process.js'));

export interface RunningShop {
  readonly child: ChildProcess;
  /** The address, once the process listens. Rejects if the process ends before that. */
  readonly url: Promise<string>;
  /** Resolves when the process has ended, for whatever reason. */
  readonly exited: Promise<unknown>;
}

/** Starts a process of the shop. It ends with this one. */
export function startShop(setting: ShopSetting): RunningShop {
  const { name, stageUrl, redisUrl = 'memory:' } = setting;
  const env = { ...process.env, REDIS_URL: redisUrl, SHOP_NAME: name, STAGE_URL: stageUrl };
  // It has its own session: on a ctrl-c in the terminal, the launcher ends the shops in order.
  const child = fork(ENTRY, { env, detached: true });
  const exited = once(child, 'exit');
  const url = Promise.race([
    once(child, 'message').then(([port]) => `http://127.0.0.1:${port as number}`),
    exited.then(() => Promise.reject(new Error(`${name} did not start.`))),
  ]);
  url.catch(() => undefined); // Not every caller uses it.
  return { child, url, exited };
}
