export interface Sharing {
  /** How often callers share a key, from 0 to 1. */
  readonly chance: number;
  /** Each caller draws its `permits` from these numbers. `Infinity` stands for a reader. */
  readonly permits: readonly number[];
}

export const ALONE: Sharing = { chance: 0, permits: [] };

export function drawPermits({ chance, permits }: Sharing, random: () => number): number {
  // Without sharing, do not call `random()`: an extra draw would change the world that each seed produces.
  if (chance === 0 || random() >= chance) return 1;
  return permits[Math.floor(random() * permits.length)] ?? 1;
}
