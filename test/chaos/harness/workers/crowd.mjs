/** Starts callers that lock `key` in a loop, each time for about `holdMs`. `options` and `plan` apply to each call. */
export function begin({ startCaller }, { key = 'a', callers = 1, holdMs = 5, options, plan }) {
  const makePlan = () => ({
    ...{ way: 'withLock', keys: [key], options: { wait: Infinity, ...options }, pause: 0, isQuick: true },
    work: holdMs * (0.5 + Math.random()),
    ...plan,
  });
  for (let started = 0; started < callers; started += 1) startCaller(makePlan);
}
