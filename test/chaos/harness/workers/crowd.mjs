import { Caller } from './caller.mjs';
import { on } from './link.mjs';

/**
 * Starts callers that lock `key` in a loop, each time for about `holdMs`. `options` and `plan` apply to each call. A
 * `ticket` message makes one more call, which continues the lock with that ticket.
 */
export function begin({ locks, pulse, worker, startCaller }, { key = 'a', callers = 1, holdMs = 5, options, plan }) {
  const makePlan = () => ({
    ...{ way: 'withLock', keys: [key], options: { wait: Infinity, ...options }, pause: 0, isQuick: true },
    work: holdMs * (0.5 + Math.random()),
    ...plan,
  });
  for (let started = 0; started < callers; started += 1) startCaller(makePlan);

  on('ticket', ({ ticket }) => {
    const usual = makePlan();
    void new Caller({ locks, pulse, worker }).once({ ...usual, options: { ...usual.options, ticket }, handOffFor: 0 });
  });
}
