/** Begins the value of a holder that shares the key: its permits between dots, 0 for a reader. */
const SHARED = /^\.(\d+)\./u;

/** The beginning of the value of a holder with this number of permits. */
export function permitsPrefixFor(permits: number): string {
  return permits === 1 ? '' : `.${permits === Infinity ? 0 : permits}.`;
}

/** The mark with which this value begins, or '' if its holder wants the key alone. */
export function permitsPrefixOf(value: string): string {
  return value.startsWith('.') ? (SHARED.exec(value)?.[0] ?? '') : '';
}

/** How many callers may hold the key at once, as this value says. `Infinity` for a reader. */
export function permitsOf(value: string): number {
  const mark = permitsPrefixOf(value);
  return mark === '' ? 1 : Number(mark.slice(1, -1)) || Infinity;
}

/**
 * Whether one more caller may hold the key. Each holder accepts at most as many holders as its own permits, itself
 * included, and readers only accept readers. `others`: the permits of the present holders.
 */
export function hasRoom(others: readonly number[], permits: number): boolean {
  const suits = (other: number): boolean => others.length < other && (other === Infinity) === (permits === Infinity);
  return others.length < permits && others.every(suits);
}
