import type { Invariant } from './watched.js';

/** The folder of the quorum, relative to `lib/engine`. */
export const QUORUM = '../stores/quorum';
/** The folder of the jobs. */
export const JOBS = '../jobs';
/** The folder of the Lua scripts. */
export const SCRIPTS = '../stores/scripts';

/** One deliberate mistake: a text that is in a file exactly once, and its replacement. */
interface Mistake {
  /** Relative to `lib/engine`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

interface FoundBySimulation extends Mistake {
  /** Has to find the mistake. A violation of another invariant does not count. */
  readonly invariant: Invariant;
  /** The number of worlds to search, if few worlds show the mistake. */
  readonly worlds?: number;
  /** The search begins at this seed, which showed the mistake last. Default: 1. */
  readonly firstSeed?: number;
  /** The only weather that shows the mistake. */
  readonly weather?: string;
  /** More options for `run.ts`, if the mistake only shows when callers share locks, hand them off or lead. */
  readonly options?: readonly string[];
}

interface FoundBySpec extends Mistake {
  /** Has to find the mistake, because too few worlds show it. Relative to `test`. */
  readonly spec: string;
}

export type SimulatedMutation = FoundBySimulation & { readonly name: string };
export type Mutation = SimulatedMutation | (FoundBySpec & { readonly name: string });

/** Adds the name to each, and options that they share. */
export const mutations = (
  options: readonly string[],
  byName: Readonly<Record<string, FoundBySimulation | FoundBySpec>>,
): Mutation[] => Object.entries(byName).map(([name, mutation]) => ({ name, options, ...mutation }));
