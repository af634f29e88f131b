import type { Invariant } from '../simulation/watchers/watched.js';

/** The folder of the Lua scripts, relative to `lib`. */
export const SCRIPTS = 'stores/scripts';

/** One deliberate mistake: a text that is in a file exactly once, and its replacement. */
interface Mistake {
  /** Relative to `lib`. */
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
  /** A model that runs in Jest, or a unit spec if hardly any world shows the mistake. Relative to `test`. */
  readonly spec: string;
  /** The spec has to fail with this text. Another failure does not count. */
  readonly finding: string;
}

export type SimulatedMutation = FoundBySimulation & { readonly name: string };
export type SpecMutation = FoundBySpec & { readonly name: string };
export type Mutation = SimulatedMutation | SpecMutation;

/** Adds the name to each. */
export const mutations = (byName: Readonly<Record<string, FoundBySimulation | FoundBySpec>>): Mutation[] =>
  Object.entries(byName).map(([name, mutation]) => ({ name, ...mutation }));
