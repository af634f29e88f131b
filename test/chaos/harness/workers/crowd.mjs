/** Callers that want the lock on `key` again and again, and hold it for about `holdMs`. `options`, `plan`: for each call. */
export function begin({ startCaller }, { key = 'a', callers = 1, holdMs = 5, options, plan }) {
  const makePlan = () => ({
    ...{ way: 'withLock', keys: [key], options: { wait: Infinity, ...options }, pause: 0, isQuick: true },
    work: holdMs * (0.5 + Math.random()),
    ...plan,
  });
  for (let started = 0; started < callers; started += 1) startCaller(makePlan);
}
