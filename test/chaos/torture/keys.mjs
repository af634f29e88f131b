const HOT_SHARE = 0.03;
const HOT_CHANCE = 0.4;

/** A few keys get almost half of all calls. */
export function pickKey(random, count) {
  const hot = Math.max(2, Math.round(count * HOT_SHARE));
  return `k${random.chance(HOT_CHANCE) ? random.below(hot) : random.below(count)}`;
}

const LONG = 'long';

/**
 * The keys that a worker locks with long leases. Only two workers use each key. So if a lock is left behind, other
 * callers are unlikely to clean it up, and its lease does not expire before the test finds it.
 */
export const longKeysOf = (index, processes) =>
  [index, (index + 1) % processes].flatMap((number) => [`${LONG}${number}`, `${LONG}${number + processes}`]);
/** The keys that a worker holds through a restart or a failover: alone, with a permit, and as a reader. */
export const keptKeysOf = (index) => named(`${LONG}-kept${index}-`, 3);
export const isLong = (key) => key.startsWith(LONG);

/** Every process wants to lead under each of these keys. */
export const LEADS = ['lead0', 'lead1'];
const LEAD_CHANCE = 0.05;

/** Picks the key that a foreign program or an operator will change. */
export const pickVictim = (random, count) =>
  random.chance(LEAD_CHANCE) ? random.pick(...LEADS) : pickKey(random, count);

export const allKeys = (count, processes) => [
  ...named('k', count),
  ...LEADS,
  ...named(LONG, 2 * processes),
  ...Array.from({ length: processes }, (_, index) => keptKeysOf(index)).flat(),
];
const named = (name, count) => Array.from({ length: count }, (_, index) => `${name}${index}`);

export const STORED_PREFIX = 'lock:';
/** Each quorum server has this key unless it has lost its data. The value says when the server may grant locks. */
export const MARKER = `${STORED_PREFIX}\x1fquorum`;
