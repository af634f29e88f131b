import { setTimeout } from 'node:timers';
import { Redis } from 'ioredis';
import { cleanUp } from './clean-up.js';

const STEP_MS = 10;
/** The longest step on an idle machine. */
const USUAL_MS = 13;

/** A failure that a slow machine can cause. `atAnySpeed()` retries no other. */
export class TooSlow extends Error {}

/**
 * Measures how much time a test loses because the machine or a server is slow. It runs short steps, one after the
 * other: a timer, and a PING to each server. If a step takes longer than usual, the code that runs beside it
 * has lost that time, too.
 */
export interface Delay {
  /** Milliseconds lost since `from`, a time of `performance.now()`. */
  lost(from: number): number;
  /** `ms` plus the time lost since `from`. */
  limit(ms: number, from: number): number;
  /** Milliseconds that the slowest step lost. */
  readonly longest: number;
  stop(): void;
}

/** `urls`: of all servers that the test waits for. Without them, this only measures the present process. */
export function watchDelay(...urls: readonly string[]): Delay {
  const losses: { readonly at: number; readonly ms: number }[] = [];
  const servers = urls.map(connect);
  let begin = performance.now();
  let longest = 0;
  let isStopped = false;
  const overrun = (): number => Math.max(0, performance.now() - begin - USUAL_MS);
  const endStep = (): void => {
    const ms = overrun();
    const at = performance.now();
    if (ms > 0) losses.push({ at, ms });
    longest = Math.max(longest, ms);
    begin = at;
  };
  let timer: NodeJS.Timeout;
  const nextStep = (): void => {
    timer = setTimeout(() => {
      void Promise.allSettled(servers.map((server) => server.ping())).then(() => {
        if (isStopped) return;
        endStep();
        nextStep();
      });
    }, STEP_MS);
  };
  nextStep();
  const lost = (from: number): number => {
    let total = Math.min(overrun(), Math.max(0, performance.now() - from));
    for (let index = losses.length - 1; index >= 0; index -= 1) {
      const { at, ms } = losses[index] as (typeof losses)[0];
      if (at <= from) break;
      total += Math.min(ms, at - from);
    }
    return total;
  };
  const stop = (): void => {
    isStopped = true;
    clearTimeout(timer);
    for (const server of servers) server.disconnect();
  };
  cleanUp(stop);
  return {
    lost,
    limit: (ms, from) => ms + lost(from),
    get longest() {
      return Math.max(longest, overrun());
    },
    stop,
  };
}

function connect(url: string): Redis {
  const client: Redis = new Redis(url, {
    enableReadyCheck: false,
    maxRetriesPerRequest: null,
    retryStrategy: () => STEP_MS,
    disconnectTimeout: STEP_MS,
  });
  return client.on('error', () => undefined);
}
