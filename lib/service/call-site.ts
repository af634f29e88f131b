import { captureStack, stackOf } from '../errors/mistake-stack.js';

/** Performance: capturing a stack costs more than acquiring a free lock. So at most one is captured per interval. */
const MIN_INTERVAL_MS = 1;

let recordedAt = -Infinity;

/** Where the app has called the package: to acquire a lock, or to decorate a method. */
export class CallSite {
  static readonly #unknown = new CallSite();
  readonly stack?: string;

  /** The call of `method` that is running now. */
  static of(method: object): CallSite {
    const site = new CallSite();
    // Performance: only the first frame is needed, and capturing it takes less than half as long as capturing ten.
    captureStack(site, 1, method);
    return site;
  }

  /** Like `of()`, for a method that may be called very often. Most calls of a burst are not recorded. */
  static sample(method: object): CallSite {
    const now = performance.now();
    if (now - recordedAt < MIN_INTERVAL_MS) return CallSite.#unknown;

    recordedAt = now;
    return CallSite.of(method);
  }

  /** The line of code, such as `Jobs.run (/app/jobs.js:7:20)`; `undefined` if it was not recorded. */
  get location(): string | undefined {
    return /^ +at (?:async )?(.+)$/mu.exec(stackOf(this))?.[1];
  }
}
