import { Dice } from '../../../test/support/random.mjs';
import { ACCOUNTS } from './accounts.mjs';

/** PostgreSQL's code for `deadlock_detected`. */
const DEADLOCK = '40P01';

/**
 * Runs `count` clients until `signal` aborts. Each sends one random transfer after the other, and repeats none that failed.
 * Calls `onOutcome` with `commit`, `deadlock`, `timeout` or the error's code, for each transfer that ends before the abort.
 */
export async function runClients(transfers, { count, seed, locking, isSorted, wait, signal, onOutcome }) {
  const runClient = async (dice) => {
    while (!signal.aborted) {
      const entries = randomEntries(dice);
      if (isSorted) entries.sort((one, other) => one.id - other.id);
      const outcome = await transfers.transfer(entries, locking).then(
        () => 'commit',
        (error) => outcomeOf(error, wait),
      );
      if (!signal.aborted) onOutcome(outcome);
    }
  };

  const seeds = new Dice(seed);
  await Promise.all(seeds.times(count, () => runClient(new Dice(seeds.below(2 ** 32)))));
}

/** The amounts vary, so that lost updates do not cancel each other out. */
function randomEntries(dice) {
  const [from, to] = dice.shuffled(dice.times(ACCOUNTS, (index) => index + 1));
  const amount = dice.between(1, 1_000);
  return [
    { id: from, amount: -amount },
    { id: to, amount },
  ];
}

/** A caller that is refused before the module's `wait` has run out is the victim of a deadlock. */
function outcomeOf(error, wait) {
  if (error.code === 'LOCK_NOT_ACQUIRED') return error.waitedMs < wait ? 'deadlock' : 'timeout';
  return error.code === DEADLOCK ? 'deadlock' : (error.code ?? String(error));
}
