import type { Invariant } from '../simulation/watchers/watched.js';

/** The folder of the Lua scripts, relative to `lib`. */
export const SCRIPTS = 'locks/stores/scripts';

/** A deliberate bug: `find` has to occur exactly once in `file`, and is replaced by `replace`. */
interface Mistake {
  /** Relative to `lib`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

interface FoundBySimulation extends Mistake {
  /** The invariant that the mutation has to violate. A violation of another one does not count. */
  readonly invariant: Invariant;
  /** How many seeds of the simulation to search. Only set for a mistake that few seeds reveal. */
  readonly worlds?: number;
  /** The seed at which the search starts: the one that most recently revealed the mistake. Default: 1. */
  readonly firstSeed?: number;
  /** Limits the search to this fault profile of the simulation. Set it if no other profile reveals the mistake. */
  readonly weather?: string;
  /** More options for the simulation, if the mistake only shows when callers share locks, hand them off, nest or lead. */
  readonly options?: readonly string[];
}

interface FoundBySpec extends Mistake {
  /** The spec that must find the bug, relative to `test`. Unit specs are for bugs that the simulation rarely finds. */
  readonly spec: string;
  /** The spec has to fail with this text. Another failure does not count. */
  readonly finding: string;
}

export type SimulatedMutation = FoundBySimulation & { readonly name: string };
export type SpecMutation = FoundBySpec & { readonly name: string };
export type Mutation = SimulatedMutation | SpecMutation;

/** Turns a table of mutations into a list, and adds each key to its mutation as `name`. */
export const mutations = (byName: Readonly<Record<string, FoundBySimulation | FoundBySpec>>): Mutation[] =>
  Object.entries(byName).map(([name, mutation]) => ({ name, ...mutation }));
