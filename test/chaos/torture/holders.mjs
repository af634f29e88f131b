/** Matches one holder of a shared lock, `.5.host:1:abc#7 1765000000000`: permits (0 for a reader), owner, lease end. */
const SHARER = /(\.(\d+)\.\S+) (\d+)/g;
const LONE_SHARER = /^\.(\d+)\./;

/** Parses a lock's value into its unexpired holders. The servers run on this machine, so they share our clock. */
export function holdersIn(value, at = Date.now()) {
  if (value === null) return [];
  const sharers = value.startsWith('.') ? [...value.matchAll(SHARER)] : [];
  if (sharers.length === 0) return [{ text: value, permits: toPermits(LONE_SHARER.exec(value)?.[1] ?? 1) }];
  return sharers
    .filter(([, , , end]) => Number(end) > at)
    .map(([, text, permits]) => ({ text, permits: toPermits(permits) }));
}

const toPermits = (number) => Number(number) || Infinity;

/** The process that holds the lock, from the value `host:pid:instance#counter`. */
export const ownerPid = (value) => Number(/^[^:]+:(\d+):/.exec(value ?? '')?.[1]);
