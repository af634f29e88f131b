/** A stack costs more than the rest of a free lock, so one is recorded in this time at most, in ms. */
const EVERY_MS = 1;

let recordedAt = -Infinity;

/** Where the app called a method. */
export class CallSite {
  static readonly #unknown = new CallSite();
  readonly stack?: string;

  static of(method: object): CallSite {
    const now = performance.now();
    if (now - recordedAt < EVERY_MS) return CallSite.#unknown;
    recordedAt = now;
    const site = new CallSite();
    Error.captureStackTrace(site, method as () => unknown);
    return site;
  }

  /** The line of code, such as `Jobs.run (/app/jobs.js:7:20)`; `undefined` if it was not recorded. */
  get place(): string | undefined {
    return /^ +at (?:async )?(.+)$/mu.exec(this.stack ?? '')?.[1];
  }
}
