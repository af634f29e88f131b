import { mutations } from './mutation.js';

/** Mistakes in locks on several keys. */
export const SEVERAL_KEYS_MUTATIONS = mutations(['--several', '0.5'], {
  'the fencing token of several keys may be smaller than the last one of a key': {
    invariant: 'fencing',
    file: 'several-keys.ts',
    find: 'last >= floor',
    replace: 'last >= 0 * floor',
  },
  'a caller that does not get several keys only gives the first one back': {
    invariant: 'nothing left',
    file: 'several-keys.ts',
    find: 'for (const { lease } of taken)',
    replace: 'for (const { lease } of taken.slice(0, 1))',
  },
});
