import { named } from '../../../support/named.js';
import { LONG, SHORT, type Fault, type Place } from './fault.js';

async function killAndRestart({ server }: Place) {
  await server.kill();
  return () => server.restart();
}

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
    serverChanges: 1,
    begin: killAndRestart,
  },
  'killed, and back with an old snapshot': {
    on: ['single', 'quorum'],
    lasts: SHORT,
    serverChanges: 1,
    losesWrites: 'latest',
    // A single server's append-only file stays as it is now. The restart reads the config file, and so loads this file
    // and appends to it again. A quorum server has no such file, and loads the snapshot.
    prepare: async (server) => {
      await server.command('CONFIG', 'SET', 'appendonly', 'no');
      await server.command('SAVE');
    },
    begin: killAndRestart,
  },
  'killed while its replicas lag': {
    on: ['sentinel', 'cluster'],
    lasts: SHORT,
    losesWrites: 'latest',
    takeover: 'abrupt',
    prepare: async (server) => {
      // The replicas cannot sync again until the restart, which restores the permissions.
      await server.command('ACL', 'SETUSER', 'default', '-psync', '-sync');
      await server.command('CLIENT', 'KILL', 'TYPE', 'REPLICA');
    },
    begin: killAndRestart,
  },
  killed: {
    lasts: SHORT,
    serverChanges: 1,
    losesWrites: 'all',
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
