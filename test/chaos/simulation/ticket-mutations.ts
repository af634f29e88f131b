import { mutations, SCRIPTS } from './mutation.js';

/** Each mutation leaves out one rule for locks that are handed off with a ticket. */
export const TICKET_MUTATIONS = mutations(['--hand-offs', '0.3'], {
  'any ticket continues the present lock': {
    invariant: 'exclusion',
    file: `${SCRIPTS}/replace.script.ts`,
    find: 'if stored ~= oldValue and stored ~= newValue then',
    replace: 'if false then',
  },
  'a hand-off releases the lock': {
    invariant: 'kept',
    file: 'lease/lease-releaser.ts',
    find: 'lease.detach();',
    replace: 'void lease.release(0);',
    firstSeed: 117,
  },
  'a caller that gives up uses up its ticket': {
    invariant: 'kept',
    file: 'store/cleaner.ts',
    find: 'if (ticketToRestore !== undefined) {',
    replace: "if (ticketToRestore !== undefined && key === '') {",
  },
  'a ticket that is put back is valid for longer': {
    invariant: 'nothing left',
    file: `${SCRIPTS}/replace.script.ts`,
    find: 'math.max(0, -wantedMs)',
    replace: '0',
    firstSeed: 120,
  },
  'a caller that continues a lock gets the fencing token of the former holder': {
    invariant: 'fencing',
    file: `${SCRIPTS}/replace.script.ts`,
    // oxlint-disable-next-line no-template-curly-in-string -- That is the text of the file.
    find: "${issueTokens({ count: 'tokenCount', leaseMs: 'leaseMs', hasMinToken: false })}",
    replace: "local token = tonumber(redis.call('GET', fence))",
  },
  'the next process does not learn that a lease ends earlier': {
    invariant: 'liveness',
    file: `${SCRIPTS}/renew.script.ts`,
    // oxlint-disable-next-line no-template-curly-in-string -- That is the text of the file.
    find: '${WAKE_FIRST}',
    replace: '',
    firstSeed: 125,
  },
});
