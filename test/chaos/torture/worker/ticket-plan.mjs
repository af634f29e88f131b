/** The fraction of exclusive single-key locks to hand off. Runs with `--permits` have few, so they use a higher one. */
const HANDED_OFF_SHARE = 0.06;
const HANDED_OFF_SHARE_OF_FEW = 0.3;
/** The share of continued locks that are handed off again. */
const AGAIN_SHARE = 0.3;
const TTL_MS = 500;

const pickTime = (random, ttl) => random.between(100, ttl);

/** Lets some callers hand their lock off at the end. Only a lock with one key and one holder can be handed off. */
export function planHandOff(plan, random, isSharing) {
  const { keys, options } = plan;
  const share = isSharing ? HANDED_OFF_SHARE_OF_FEW : HANDED_OFF_SHARE;
  const isPlain = keys.length === 1 && options.permits === undefined && options.shared === undefined;
  return isPlain && random.chance(share) ? { ...plan, handOffFor: pickTime(random, options.ttl) } : plan;
}

/** Plans the call that continues a lock with a ticket. */
export function makeTicketPlan(random, { key, ticket }) {
  const way = random.weighted({ acquire: 3, withLock: 3, using: 1, tryAcquire: 1 });
  return {
    way,
    keys: [key],
    // `wait` is at least 2 s, because continuing a lock may take that long even with a shorter `wait`.
    options: { ttl: TTL_MS, wait: random.between(2_000, 4_000), renew: true, ticket },
    work: random.between(0, 60),
    abortAfter: random.chance(0.1) ? random.between(0, 1_500) : undefined,
    handOffFor: random.chance(AGAIN_SHARE) ? pickTime(random, TTL_MS) : undefined,
  };
}
