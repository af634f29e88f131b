/** How many callers may hold a lock at once, according to one caller's options. `Infinity` for a reader. */
export const permitsOf = ({ permits = 1, shared = false }: { permits?: number; shared?: boolean }): number =>
  shared ? Infinity : permits;

/** Whether callers with these permits may hold one lock together. Readers only join readers. */
export const mayHoldTogether = (all: readonly number[]): boolean =>
  all.every((permits) => all.length <= permits && (permits === Infinity) === (all[0] === Infinity));
