import { mutations } from './mutation.js';

/** Mutations of the quorum code. The simulation has separate worlds and checks for quorums. */
export const QUORUM_MUTATIONS = mutations({
  'quorum: half of the servers are a majority': {
    invariant: 'exclusion',
    file: 'locks/stores/quorum/broadcast.ts',
    find: 'return Math.floor(nodes.length / 2) + 1;',
    replace: 'return Math.floor(nodes.length / 2);',
    firstSeed: 131,
  },
  'quorum: a failed attempt keeps the key on the servers that granted it': {
    invariant: 'nothing left',
    file: 'locks/stores/quorum/quorum-lock.ts',
    find: 'this.#rollBack(votes);\n        return decideTaken(votes, value);',
    replace: 'return decideTaken(votes, value);',
  },
  'quorum: a caller gets a token that a majority does not know': {
    invariant: 'fencing',
    file: 'locks/stores/quorum/quorum-lock.ts',
    find: 'await this.#tryRaiseTokens(minted, fencingToken, tokens)',
    replace: 'minted.size > 0 || (await this.#tryRaiseTokens(minted, fencingToken, tokens))',
  },
  'quorum: a renewal on one server is enough': {
    invariant: 'notified in time',
    file: 'locks/stores/quorum/decisions.ts',
    find: 'if (votes.count(hasValue) < votes.majority) return',
    replace: 'if (votes.count(hasValue) < 1) return',
  },
  'quorum: an attempt waits for a slow server': {
    invariant: 'liveness',
    file: 'locks/stores/quorum/decisions.ts',
    find: 'if (grants >= votes.majority || votes.pending === 0) return votes;',
    replace: 'if (votes.pending === 0) return votes;\n  if (grants >= votes.majority) return undefined;',
    weather: 'quorum: one is frozen',
    firstSeed: 790,
  },
  'quorum: a server that has lost its data says that a lease is over': {
    invariant: 'no false loss',
    file: 'locks/stores/scripts/stored-value.lua.ts',
    find: "'marker and not stored'",
    replace: "'false'",
    weather: 'quorum: servers lose their data',
    firstSeed: 186,
  },
  'quorum: a quarantine ignores the leases of other processes': {
    invariant: 'kept',
    file: 'locks/stores/quorum/membership.ts',
    find: 'Math.max(this.#longestTtl, ...members.map((member) => member.longestTtl))',
    replace: 'this.#longestTtl',
    weather: 'quorum: rolling restarts',
  },
  'quorum: a tie counts as taken': {
    invariant: 'no false refusal',
    file: 'locks/stores/quorum/decisions.ts',
    find: 'tie: tieOf(votes, value),',
    replace: 'tie: undefined,',
    weather: 'quorum: all try at the same moment',
  },
});
