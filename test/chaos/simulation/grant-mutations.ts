import { mutations } from './mutation.js';

/**
 * Each mutation leaves out one rule for granted keys. Some rules are missing here, because they only save time or avoid a
 * loss of which the holder is notified. No world can show a mistake in those, so test/unit/engine/queue/grants.spec.ts
 * checks them.
 */
export const GRANT_MUTATIONS = mutations([], {
  'the lease of a grant counts from the message, not from the last attempt': {
    invariant: 'notified in time',
    file: 'queue/acquirer.ts',
    find: 'sentAt, tokenCount, fencingToken: grant.fencingToken',
    replace: 'sentAt: now, tokenCount, fencingToken: grant.fencingToken',
  },
  'a grant that was confirmed too late for its callers is not released': {
    invariant: 'nothing left',
    file: 'queue/key-coordinator.ts',
    find: 'this.context.releaser.releaseInBackground(lease);',
    replace: '',
  },
  'a process makes no attempt after a grant that it cannot use': {
    invariant: 'liveness',
    file: 'queue/acquirer.ts',
    find: '      this.wake();\n',
    replace: '',
  },
});
