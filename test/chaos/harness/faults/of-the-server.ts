import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { eventually } from '../../../support/eventually.js';
import { named } from '../../../support/named.js';
import type { RedisServer } from '../../../support/redis-server.js';
import { SHORT, type Fault, type Place } from './fault.js';

/** Changes options of the server. Returns a function that restores them. */
async function configure({ server }: Place, settings: Readonly<Record<string, string | number>>) {
  const before = new Map<string, string>();
  for (const [name, value] of Object.entries(settings)) {
    const [, old = ''] = (await server.command('CONFIG', 'GET', name)) as string[];
    before.set(name, old);
    await server.command('CONFIG', 'SET', name, value);
  }
  return async (): Promise<void> => {
    for (const [name, value] of [...before].reverse()) await server.command('CONFIG', 'SET', name, value);
  };
}

/** On these topologies, no replica takes over from a server that is silent for a moment. */
const WITHOUT_REPLICAS = ['single', 'quorum'] as const;

/** The Redis user that apps log in as before a fault with `needs: 'login'`. */
export const FIRST_USER = 'first';

/** Adds a user who may do everything. */
export const addUser = (server: RedisServer, name: string): Promise<unknown> =>
  server.command('ACL', 'SETUSER', name, 'on', 'nopass', '~*', '&*', '+@all');

/** Faults of a server that is running and reachable. */
export const OF_THE_SERVER: readonly Fault[] = named({
  'CLIENT PAUSE': {
    on: WITHOUT_REPLICAS,
    lasts: SHORT,
    keepsLocks: true,
    begin: ({ server, scaled }) => server.command('CLIENT', 'PAUSE', scaled(SHORT), 'ALL'),
  },
  'CLIENT KILL': {
    lasts: 0,
    begin: async ({ server }) => {
      // The two commands run in sequence. In parallel, they would kill each other's connection.
      for (const type of ['NORMAL', 'PUBSUB']) await server.command('CLIENT', 'KILL', 'TYPE', type);
    },
  },
  'SCRIPT FLUSH': {
    lasts: 0,
    keepsLocks: true,
    isHarmless: true,
    begin: ({ server }) => server.command('SCRIPT', 'FLUSH'),
  },
  FLUSHALL: { lasts: 0, losesData: 'all', begin: ({ server }) => server.command('FLUSHALL') },
  READONLY: {
    // A Cluster refuses `REPLICAOF`, and Sentinels would undo it.
    on: WITHOUT_REPLICAS,
    lasts: SHORT,
    keepsLocks: true,
    begin: async ({ server }) => {
      await server.command('REPLICAOF', '127.0.0.1', 1);
      return () => server.command('REPLICAOF', 'NO', 'ONE');
    },
  },
  BUSY: { on: WITHOUT_REPLICAS, lasts: SHORT, keepsLocks: true, begin: keepBusy },
  OOM: { lasts: SHORT, keepsLocks: true, begin: (place) => configure(place, { maxmemory: 1 }) },
  'an ACL permission that is revoked': {
    lasts: SHORT,
    isSilent: true,
    refuses: 'all',
    begin: async ({ server, scaled }) => {
      // Revokes PEXPIRE, a command that only renewals need.
      await server.command('ACL', 'SETUSER', 'default', '-pexpire');
      await sleep(scaled(SHORT));
      return () => server.command('ACL', 'SETUSER', 'default', '+pexpire');
    },
  },
  'a login that changes': {
    on: ['single'],
    needs: 'login',
    lasts: SHORT,
    isSilent: true,
    refuses: 'some',
    begin: async ({ server, logIn }) => {
      await addUser(server, 'next');
      logIn?.('next');
      // The old user loses all permissions, but its connections stay open.
      await server.command('ACL', 'SETUSER', FIRST_USER, 'reset');
    },
  },
  eviction: {
    lasts: SHORT,
    losesData: 'some',
    begin: (place) => configure(place, { 'maxmemory-policy': 'allkeys-random', maxmemory: 1 }),
  },
});

/** Connects without the ready check, because a busy server would refuse it. */
function connect({ url }: RedisServer): Redis {
  const client = new Redis(url, { enableReadyCheck: false, retryStrategy: () => null });
  client.on('error', () => undefined);
  return client;
}

/** Runs a script that does not end. */
async function keepBusy(place: Place) {
  const reset = await configure(place, { 'lua-time-limit': 20 });
  const [script, admin] = [connect(place.server), connect(place.server)];
  await Promise.all([script.ping(), admin.ping()]);
  script.eval('while true do end', 0).catch(() => script.disconnect());
  await eventually(() =>
    admin.ping().then(
      () => false,
      (error: Error) => error.message.startsWith('BUSY'),
    ),
  );
  return async (): Promise<void> => {
    await admin.script('KILL');
    await eventually(() => admin.ping());
    admin.disconnect();
    await reset();
  };
}
