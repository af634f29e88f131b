import { scheduler } from 'node:timers/promises';

let nextEnd: Promise<void> | undefined;

/**
 * Resolves when the event loop has handled the I/O of its current turn. All callers of one turn share the promise, so
 * they continue in the same tick, in the order of their calls.
 *
 * `scheduler.yield()` is `setImmediate()` in a form that fake timers leave alone, so a user's test cannot hang here.
 * Node's documentation calls it experimental. Checked against Node 20 and 24.
 */
export function endOfTurn(): Promise<void> {
  nextEnd ??= scheduler.yield().then(() => {
    nextEnd = undefined;
  });
  return nextEnd;
}
