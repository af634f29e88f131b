export interface Sharing {
  /** How often callers share a key, from 0 to 1. */
  readonly chance: number;
  /** Each caller draws its `permits` from these numbers. `Infinity` stands for a reader. */
  readonly permits: readonly number[];
}

export const ALONE: Sharing = { chance: 0, permits: [] };

/** Draws the permits of one caller. */
export function drawPermits({ chance, permits }: Sharing, random: () => number): number {
  // Without sharing, this draws no random number, so that a seed always makes the same world.
  if (chance === 0 || random() >= chance) return 1;
  return permits[Math.floor(random() * permits.length)] ?? 1;
}
