/** Performance: capturing a stack costs more than acquiring a free lock. So at most one is captured per interval. */
const MIN_INTERVAL_MS = 1;

let recordedAt = -Infinity;

/** Where the app has acquired a lock that it has to release itself. */
export class CallSite {
  static readonly #unknown = new CallSite();
  readonly stack?: unknown;

  /**
   * Records where the app is calling `method` from. If the last recording was less than `MIN_INTERVAL_MS` ago, returns
   * an unknown site instead.
   */
  static sample(method: object): CallSite {
    const now = performance.now();
    if (now - recordedAt < MIN_INTERVAL_MS) return CallSite.#unknown;
    recordedAt = now;

    const site = new CallSite();
    const { stackTraceLimit } = Error;
    // Performance: only the first frame is needed, and capturing it takes less than half as long as capturing ten.
    // With `--frozen-intrinsics`, an assignment would throw.
    Reflect.set(Error, 'stackTraceLimit', 1);
    Error.captureStackTrace(site, method as () => unknown);
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    return site;
  }

  /** The line of code, such as `Jobs.run (/app/jobs.js:7:20)`; `undefined` if it was not recorded. */
  get location(): string | undefined {
    try {
      return /^ +at (?:async )?(.+)$/mu.exec(String(this.stack))?.[1];
    } catch {
      // Reading a stack runs the app's `Error.prepareStackTrace`, which may throw.
      return undefined;
    }
  }
}
