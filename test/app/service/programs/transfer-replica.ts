// A replica of the transfer service, whose clients run until the spec stops them.
import { setImmediate } from 'node:timers/promises';
import type { RedisLockError } from 'nestjs-redis-lock';
import { runClients } from '../../../../tools/bench/transfers/clients.mjs';
import { startService } from '../../../../tools/bench/transfers/service.mjs';
import { answer } from '../../../../tools/bench/worker-process.mjs';

const CLIENTS = 4;
/**
 * A transaction that has lost a key still has its row lock. If it then waits for the key's next holder, only this limit
 * ends the wait, because the module does not see row locks. It is well above the time that detecting a deadlock takes.
 */
const WAIT = 3_000;

const [postgres, redis, ttl, seed] = process.argv.slice(2);
const lock = { connection: redis, defaults: { ttl: Number(ttl), wait: WAIT } };
const transfers = await startService({ postgres, poolSize: CLIENTS, lock, logger: false });

const stop = new AbortController();
const outcomes: string[] = [];

// `withLock()` rejects with LOCK_LOST too, so a refused commit gets its own entry.
const commit = transfers.commit.bind(transfers);
transfers.commit = (sql: unknown) =>
  commit(sql).catch((error: RedisLockError) => {
    outcomes.push(`commit refused with ${error.code}`);
    throw error;
  });

const stopped = runClients(transfers, {
  count: CLIENTS,
  seed: Number(seed),
  locking: 'ours',
  isSorted: false,
  wait: WAIT,
  signal: stop.signal,
  onOutcome: (outcome: string) => outcomes.push(outcome),
});

answer({
  outcomes: () => outcomes,
  /** Lets `steps` steps of any transfers pass, answers, and freezes this process before the next step ends. */
  freezeAfter: (steps: number) =>
    new Promise<void>((resolve) => {
      let left = steps;
      transfers.afterStep = async () => {
        if (left-- !== 0) return;
        resolve();
        // The answer has to leave first.
        await setImmediate();
        process.kill(process.pid, 'SIGSTOP');
      };
    }),
  /** Answers when all transfers have ended. */
  stop() {
    stop.abort();
    return stopped;
  },
});
