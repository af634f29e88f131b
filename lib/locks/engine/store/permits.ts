/** The `permits` of a holder that has the key to itself. */
export const EXCLUSIVE = 1;

/** The `permits` of a reader, which shares the key with any number of other readers. */
export const READERS = Infinity;

/** Matches the start of a shared holder's value: its permits between dots, as in `.3.`, or `.0.` for a reader. */
const PERMITS_PREFIX = /^\.(\d+)\./u;

/** The prefix that the value of a holder with these permits must have. */
export function permitsPrefixFor(permits: number): string {
  if (permits === EXCLUSIVE) return '';

  return `.${permits === READERS ? 0 : permits}.`;
}

/** Returns the value's permits prefix, such as `.3.`, or `''` for an exclusive holder. */
export function permitsPrefixOf(value: string): string {
  if (!value.startsWith('.')) return '';

  return PERMITS_PREFIX.exec(value)?.[0] ?? '';
}

/** How many callers may hold the key at once, according to the holder with this value. */
export function permitsOf(value: string): number {
  const prefix = permitsPrefixOf(value);
  if (prefix === '') return EXCLUSIVE;

  const permits = Number(prefix.slice(1, -1));
  return permits === 0 ? READERS : permits;
}

/**
 * Whether a new caller with `permits` may join the holders. The resulting number of holders must not exceed the
 * `permits` of any holder, including the new one. Readers only share a key with other readers.
 */
export function hasRoom(permitsOfHolders: readonly number[], permits: number): boolean {
  const holderCount = permitsOfHolders.length;
  const isReader = permits === READERS;
  const acceptsCaller = (other: number): boolean => holderCount < other && (other === READERS) === isReader;

  return holderCount < permits && permitsOfHolders.every(acceptsCaller);
}
