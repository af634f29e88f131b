// One replica of one contestant, with its clients.
import { answer } from '../worker-process.mjs';
import { runClients } from './clients.mjs';
import { startService } from './service.mjs';

/** The default of this package. */
const WAIT = 10_000;

const [contestant, postgres, redis, pool] = process.argv.slice(2);
const poolSize = Number(pool);
const lock = contestant === 'ours' ? { connection: redis } : undefined;
const transfers = await startService({ postgres, poolSize, lock, logger: ['error', 'warn'] });

answer({
  /** Resolves with the number of transfers for each outcome. */
  async play({ seed, seconds, isSorted }) {
    const signal = AbortSignal.timeout(seconds * 1_000);
    // After the turn, open transfers roll back at their next step. Otherwise they would form new deadlocks for a long time.
    transfers.afterStep = () => signal.throwIfAborted();

    const locking = contestant === 'ours' && isSorted ? 'oursAtOnce' : contestant;
    const counts = {};
    const onOutcome = (outcome) => (counts[outcome] = (counts[outcome] ?? 0) + 1);
    await runClients(transfers, { count: poolSize, seed, locking, isSorted, wait: WAIT, signal, onOutcome });
    return counts;
  },
});
