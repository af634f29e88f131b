import { setTimeout as sleep } from 'node:timers/promises';
import { Caller } from '../../harness/workers/caller.mjs';
import { on } from '../../harness/workers/link.mjs';

/** The ways in which a worker holds its kept keys, in their order. */
const SHARINGS = [{}, { permits: 2 }, { shared: true }];
/** A rival calls this much later, so that it usually has to wait. */
const RIVAL_DELAY_MS = 100;
const WAIT_MS = 15_000;
const ENDLESS_MS = 3_600_000;

/**
 * From a `keep` message until `letGo`, holds locks with long leases, and waits for those of another worker. Few other
 * holders last through a restart or a failover, because their leases and their work are short.
 */
export function keepOnRequest({ locks, pulse, worker }, { keptKeys, rivalKeys, longTtl }) {
  const shutdown = new AbortController();
  process.once('SIGTERM', () => shutdown.abort());
  let round = new AbortController();

  on('letGo', () => round.abort());
  on('keep', async () => {
    round = new AbortController();
    const finish = AbortSignal.any([round.signal, shutdown.signal]);
    const hold = (key, sharing) => {
      if (finish.aborted) return;

      const options = { ttl: longTtl, wait: WAIT_MS, backendWait: WAIT_MS, renew: true, ...sharing };
      void new Caller({ locks, pulse, worker }).once({
        way: 'acquire',
        keys: [key],
        options,
        work: ENDLESS_MS,
        finish,
      });
    };

    keptKeys.forEach((key, index) => hold(key, SHARINGS[index]));
    await sleep(RIVAL_DELAY_MS);
    for (const key of rivalKeys) hold(key, {});
  });
}
