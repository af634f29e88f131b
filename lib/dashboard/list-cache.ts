/** The shortest pause between two walks. */
const REST_MS = 2_000;

/** The pause lasts this many times as long as the walk, because walking over a large database is work for Redis. */
const REST_PER_WALK = 10;

export interface ListReport {
  /** Why the walk failed. */
  readonly problem?: string;
  /** Milliseconds until there can be a new answer. */
  readonly restMs: number;
}

/** Walks over the keys in Redis when a page asks. Pages share one walk, and its result until the pause is over. */
export abstract class ListCache<Found extends object> {
  #last: Promise<Found & ListReport> | undefined;
  #restsUntil = 0;

  /** @param nothing - the result of a walk that fails. */
  protected constructor(private readonly nothing: Found) {}

  /** Never rejects. */
  snapshot(): Promise<Found & ListReport> {
    if (this.#last === undefined || performance.now() >= this.#restsUntil) {
      // The end of the walk decides how long to pause.
      this.#restsUntil = Infinity;
      this.#last = this.#walk();
    }
    return this.#last;
  }

  /** Makes the next call walk again. */
  forget(): void {
    this.#last = undefined;
  }

  protected abstract find(): Promise<Found>;

  async #walk(): Promise<Found & ListReport> {
    const begin = performance.now();
    let result: Found & ListReport;

    try {
      const found = await this.find();
      result = { ...found, restMs: Math.ceil(Math.max(REST_MS, (performance.now() - begin) * REST_PER_WALK)) };
    } catch (error) {
      // A server that does not answer needs no longer pause, and operators want to know when it is back.
      result = { ...this.nothing, problem: (error as Error).message, restMs: REST_MS };
    }

    this.#restsUntil = performance.now() + result.restMs;
    return result;
  }
}
