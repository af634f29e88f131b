import { named } from '../support/named.js';

/** The folder of the quorum, relative to `lib/engine`. */
export const QUORUM = '../stores/quorum';
/** The folder of the Lua scripts. */
export const SCRIPTS = '../stores/scripts';

/** One deliberate mistake: a text that is in a file exactly once, and its replacement. */
export interface Mutation {
  readonly name: string;
  /** Relative to `lib/engine`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  /** The least number of worlds to search, if few worlds show the mistake. */
  readonly worlds?: number;
  /** The search begins at this seed, which showed the mistake last. Default: 1. */
  readonly firstSeed?: number;
  /** Finds the mistake in place of the simulation, because too few worlds show it. Relative to `test`. */
  readonly spec?: string;
  /** The only weather that shows the mistake. */
  readonly weather?: string;
  /** More options for `run.ts`, if the mistake only shows when callers share locks, hand them off or lead. */
  readonly options?: readonly string[];
}

/** Adds the name to each, and options that they share. */
export const mutations = (
  options: readonly string[],
  byName: Readonly<Record<string, Omit<Mutation, 'name'>>>,
): Mutation[] => named<Mutation>(byName).map((mutation) => ({ options, ...mutation }));
