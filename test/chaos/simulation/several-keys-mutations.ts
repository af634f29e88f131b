import { mutations } from './mutation.js';

/** Mistakes in locks on several keys. */
export const SEVERAL_KEYS_MUTATIONS = mutations(['--several', '0.5'], {
  'the fencing token of several keys may be smaller than the last one of a key': {
    invariant: 'fencing',
    file: 'multi-key-acquirer.ts',
    find: 'lastToken >= minToken',
    replace: 'lastToken >= 0 * minToken',
  },
  'a caller that does not get several keys only gives the first one back': {
    invariant: 'nothing left',
    file: 'multi-key-acquirer.ts',
    find: 'for (const { lease } of acquired)',
    replace: 'for (const { lease } of acquired.slice(0, 1))',
  },
});
