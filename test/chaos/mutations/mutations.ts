import { JOB_MUTATIONS } from './job-mutations.js';
import { LOCK_MUTATIONS } from './lock-mutations.js';
import type { Mutation } from './mutation.js';
import { QUORUM_MUTATIONS } from './quorum-mutations.js';
import { SENTINEL_MUTATIONS } from './sentinel-mutations.js';

/** The mutations show that the checks of the simulation can fail. README.md says when to add one. */
export const MUTATIONS: readonly Mutation[] = [
  ...LOCK_MUTATIONS,
  ...QUORUM_MUTATIONS,
  ...SENTINEL_MUTATIONS,
  ...JOB_MUTATIONS,
];
