type Synonyms = Readonly<Record<string, readonly string[]>>;

/** What other modules and lock libraries call an option, by its name here. The value has to carry over. */
export const LOCK_SYNONYMS: Synonyms = {
  isGlobal: ['global'],
  keyPrefix: ['prefix', 'namespace'],
  ttl: ['duration', 'expire', 'expiresIn', 'expiry', 'lease', 'lockTimeout', 'ttlMs'],
  wait: ['timeout', 'timeoutMs', 'acquireTimeout', 'waitTimeout', 'waitMs', 'maxWait'],
};

/** A job never waits for its lock, so its timeout is a limit on its run. */
export const JOB_SYNONYMS: Synonyms = { ...LOCK_SYNONYMS, maxHold: ['timeout', 'timeoutMs'] };

/** The ioredis options for the server, database, prefix, login and TLS, each with its names in other Redis clients. */
export const CLIENT_SYNONYMS: Synonyms = {
  db: ['database', 'dbIndex'],
  host: ['hostname', 'address', 'server'],
  keyPrefix: ['prefix', 'namespace'],
  name: ['masterName', 'sentinelName'],
  natMap: ['nodeAddressMap'],
  password: ['pass', 'auth', 'authPass'],
  path: ['socketPath'],
  port: [],
  sentinels: ['sentinelRootNodes'],
  tls: ['ssl', 'tsl', 'scheme'],
  username: ['user'],
};

/** Almost any short word is one typo away from a shorter name, such as `id` from `db`. */
const MIN_LENGTH_FOR_TYPOS = 4;

/** Finds the option that `given` probably means: another word for it, another spelling, or the name with one typo. */
export function findSimilarName(given: string, names: readonly string[], synonyms: Synonyms): string | undefined {
  const word = normalize(given);
  const isSpellingOf = (name: string): boolean => normalize(name) === word;

  return (
    names.find((name) => isSpellingOf(name) || synonyms[name]?.some(isSpellingOf)) ??
    names.find((name) => name.length >= MIN_LENGTH_FOR_TYPOS && isOneTypoApart(word, normalize(name)))
  );
}

function normalize(name: string): string {
  return name.toLowerCase().replace(/[\s_-]/gu, '');
}

/** A typo is a missing, an extra or a wrong character, or two neighbours that are swapped. */
function isOneTypoApart(one: string, other: string): boolean {
  let index = 0;
  while (index < one.length && one[index] === other[index]) index += 1;

  const isEqualAfter = (inOne: number, inOther: number): boolean =>
    one.slice(index + inOne) === other.slice(index + inOther);
  const isSwapped = one[index] === other[index + 1] && one[index + 1] === other[index] && isEqualAfter(2, 2);
  return isEqualAfter(0, 1) || isEqualAfter(1, 0) || isEqualAfter(1, 1) || isSwapped;
}
