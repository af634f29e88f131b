import { excusesOf, type Circumstances } from './excuses.js';
import type { Finding, Refusal, Section } from './history.js';
import { mayHoldTogether } from './sharing.js';

interface Entry {
  readonly token: number;
  readonly permits: number;
  readonly section: Section;
}

/** Tracks the greatest fencing tokens of one key. Tokens need not be ordered among callers that may share the key. */
class TokenOrder {
  readonly #greatest = new Map<number, Entry>();

  /** Returns the entry whose token the next holder with these permits has to exceed. */
  before(permits: number): Entry | undefined {
    const others = [...this.#greatest.values()].filter((entry) => !mayHoldTogether([entry.permits, permits]));
    return others.sort((one, other) => other.token - one.token)[0];
  }

  add(entry: Entry): void {
    if (entry.token > (this.#greatest.get(entry.permits)?.token ?? 0)) this.#greatest.set(entry.permits, entry);
  }
}

/** The resource that the locks protect. It remembers each key's greatest fencing token, and refuses smaller ones. */
export class Register {
  readonly #orders = new Map<string, TokenOrder>();

  /**
   * Writes the token of a section for all its keys, or returns the reason to refuse that. Callers that may hold a key
   * together may write in any order.
   */
  tryWrite(section: Section): Pick<Refusal, 'key' | 'causedBy'> | undefined {
    const { keys, token = 0, permits = 1 } = section;
    for (const key of keys) {
      const greatest = this.#orders.get(key)?.before(permits);
      if (greatest !== undefined && token < greatest.token) return { key, causedBy: greatest.section.id };
    }

    for (const key of keys) {
      if (!this.#orders.has(key)) this.#orders.set(key, new TokenOrder());
      this.#orders.get(key)?.add({ token, permits, section });
    }
    return undefined;
  }
}

/** Finds tokens that were used twice, or that are smaller than an earlier one. `TokenOrder` defines the order. */
export function findTokenDisorder(key: string, sections: readonly Section[], history: Circumstances): Finding[] {
  const found: Finding[] = [];
  const byToken = new Map<number, Section>();
  const order = new TokenOrder();
  for (const section of [...sections].sort((one, other) => one.begin - other.begin)) {
    const { token, permits = 1 } = section;
    // A foreign program has no token.
    if (token === undefined) continue;
    const twin = byToken.get(token);
    if (twin !== undefined) found.push({ key, first: twin, second: section, what: 'the same token twice' });
    byToken.set(token, section);
    // Skips a holder that may have lost its lock before it began to work: its token may rightly be out of order.
    if (!section.isHeldAtBegin || isExcusedAtBegin(section, key, history)) continue;
    const { section: first, token: greatest = 0 } = order.before(permits) ?? {};
    if (first !== undefined && token < greatest)
      found.push({ key, first, second: section, what: 'a smaller token later' });
    order.add({ section, token, permits });
  }
  return found;
}

const isExcusedAtBegin = (section: Section, key: string, history: Circumstances): boolean =>
  excusesOf({ ...section, heldUntil: section.begin }, key, history).some(
    ([from, to]) => from <= section.begin && section.begin <= to,
  );
