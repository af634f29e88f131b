import { named } from '../../../support/named.js';
import { LONG, SHORT, type Fault } from './fault.js';

/** Faults that strike a server's process or an app's process. */
export const OF_PROCESSES: readonly Fault[] = named({
  'frozen, shorter than the lease': {
    // On the other topologies, a replica might take over.
    on: ['single', 'quorum'],
    lasts: SHORT,
    keepsLocks: true,
    begin: ({ server }) => {
      server.freeze();
      return () => server.resume();
    },
  },
  frozen: {
    lasts: LONG,
    takeover: 'abrupt',
    begin: ({ server }) => {
      server.freeze();
      return () => server.resume();
    },
  },
  'killed, and back with its data': {
    on: ['single'],
    lasts: SHORT,
    begin: async ({ server }) => {
      await server.kill();
      return () => server.restart();
    },
  },
  killed: {
    lasts: SHORT,
    losesData: 'all',
    takeover: 'abrupt',
    begin: async ({ server }) => {
      await server.kill();
      await server.forget();
      return () => server.restart();
    },
  },
  'replaced as planned': {
    on: ['sentinel', 'cluster'],
    lasts: 0,
    takeover: 'planned',
    begin: async ({ topology, server }) => {
      await topology.replace?.(server);
    },
  },
  'event loop blocked beyond the lease': {
    needs: 'block',
    lasts: 0,
    blocksProcess: true,
    begin: ({ block, scaled }) => block?.(scaled(LONG)),
  },
});
