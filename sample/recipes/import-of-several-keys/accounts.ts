/** Stores the balances, in cents. */
export abstract class Accounts {
  abstract read(names: readonly string[]): Promise<Map<string, number>>;
  /** Writes all of them at once. */
  abstract write(balances: ReadonlyMap<string, number>): Promise<void>;
}
