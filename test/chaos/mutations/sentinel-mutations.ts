import { FORMER_MASTER } from '../simulation/sentinels/former-master.js';
import { mutations } from './mutation.js';

const IN_THE_MODEL = { spec: 'chaos/simulation/sentinels/sentinels.long.spec.ts', finding: FORMER_MASTER };

/** Each of these mistakes lets a former master grant locks for more than a second. */
export const SENTINEL_MUTATIONS = mutations({
  'Sentinel: a poll does not wait for the slower Sentinels': {
    ...IN_THE_MODEL,
    file: 'locks/stores/connection/sentinel-group.ts',
    find: 'await Promise.allSettled(expected);',
    replace: '',
  },
  'Sentinel: a reply does not wait for a recent poll': {
    ...IN_THE_MODEL,
    file: 'locks/stores/connection/sentinel-resolver.ts',
    find: 'return this.#recentPolls[0]?.pending;',
    replace: 'return undefined;',
  },
  'Sentinel: the majority outvotes a greater epoch': {
    ...IN_THE_MODEL,
    file: 'locks/stores/connection/sentinel-report.ts',
    find: 'epoch === latestEpoch',
    replace: 'epoch <= latestEpoch',
  },
});
