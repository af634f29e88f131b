/** The exports of `main.ts` in a recipe. */
export interface Recipe {
  /** Runs the page's code against the Redis at `redisUrl`, and describes what happens. Rejects if the result is wrong. */
  readonly show: (redisUrl: string, say: (line: string) => void) => Promise<void>;
}
