import { mutations, SCRIPTS } from './mutation.js';

/** Each mutation leaves out one rule for keys with several holders. */
export const SHARED_MUTATIONS = mutations(['--sharing', '0.7'], {
  'a caller gets a permit although other holders have all of them': {
    invariant: 'exclusion',
    file: `${SCRIPTS}/acquire-or-queue.script.ts`,
    find: 'if not hasPermit and (not fits or mustYield) then',
    replace: 'if not hasPermit and blocker and (not fits or mustYield) then',
  },
  'a caller gets a permit before the waiting processes': {
    invariant: 'fairness',
    file: `${SCRIPTS}/acquire-or-queue.script.ts`,
    find: 'if not hasPermit and (not fits or mustYield) then',
    replace: 'if not hasPermit and not fits then',
    weather: 'a crowd',
  },
  'the release of one of several holders wakes no process': {
    invariant: 'liveness',
    file: `${SCRIPTS}/release.script.ts`,
    find: 'pcall(giveOut, holders, tonumber',
    replace: 'pcall(nil, holders, tonumber',
  },
  'the release of one of several holders ignores minHold': {
    invariant: 'kept',
    file: `${SCRIPTS}/release.script.ts`,
    find: 'holders[#holders + 1] = { value = value, endsAt = now + keepMs }',
    replace: '',
  },
});
