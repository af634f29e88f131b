/** Counts work that has begun and not ended, for those that wait for its end. */
export class WaitGroup {
  count = 0;
  readonly #onEnd: (() => void)[] = [];

  add(): void {
    this.count += 1;
  }

  done(): void {
    this.count -= 1;
    if (this.count === 0) for (const resolve of this.#onEnd.splice(0)) resolve();
  }

  track<T>(work: Promise<T>): Promise<T> {
    this.add();
    return work.finally(() => this.done());
  }

  /** Resolves when nothing is under way. */
  async wait(): Promise<void> {
    if (this.count > 0) await new Promise<void>((resolve) => this.#onEnd.push(resolve));
  }
}
