/** Counts work in progress, and lets others wait until there is none. Like Go's `sync.WaitGroup`. */
export class WaitGroup {
  count = 0;
  readonly #waiters: (() => void)[] = [];

  add(): void {
    this.count += 1;
  }

  done(): void {
    this.count -= 1;
    if (this.count !== 0 || this.#waiters.length === 0) return;

    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  track<T>(work: Promise<T>): Promise<T> {
    this.add();
    // Performance: `finally()` would create three promises.
    return work.then(
      (value) => {
        this.done();
        return value;
      },
      (error: unknown) => {
        this.done();
        throw error;
      },
    );
  }

  /** Resolves when no work is in progress. */
  async wait(): Promise<void> {
    if (this.count > 0) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }
}
