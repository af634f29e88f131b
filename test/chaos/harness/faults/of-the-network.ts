import dns from 'node:dns';
import type { FaultProxy } from '../../../support/fault-proxy.js';
import { named } from '../../../support/named.js';
import { startRedis } from '../../../support/redis-server.js';
import { TOPOLOGIES } from '../servers/start-topology.js';
import { LONG, SHORT, type Fault, type Place } from './fault.js';

interface NetworkFault extends Omit<Fault, 'begin'> {
  begin(proxy: FaultProxy, place: Place): unknown;
}

/** Lets the proxy forward again. Also cuts its connections, because a stream that has lost bytes is unusable. */
const mend = (proxy: FaultProxy) => (): void => {
  proxy.set('forward');
  proxy.cut();
};

const blackHole = (lasts: number): Omit<NetworkFault, 'name'> => ({
  lasts,
  begin: (proxy) => {
    proxy.set('black-hole');
    return mend(proxy);
  },
});

/** Errors that a replaced server may reply with. `RETIRED` is made up, and stands for an error of a future Redis. */
const REFUSALS = ['READONLY', 'MASTERDOWN', 'LOADING', 'NOREPLICAS', 'CLUSTERDOWN', 'MISCONF', 'RETIRED'];

const replaced = (refusal: string): Omit<NetworkFault, 'name'> => ({
  on: TOPOLOGIES,
  lasts: SHORT,
  movesAddress: true,
  begin: (proxy) => proxy.replaceServer(`${refusal} This server was replaced`),
});

/** The delay in ms of the "slow" faults. It is so long that a client starts a second connection attempt meanwhile. */
const SLOW = 3_500;

/** The original `dns.lookup`. The "slow names" fault begins once per server, and must not wrap its own replacement. */
const { lookup } = dns;

const slow = { on: TOPOLOGIES, lasts: 2 * SLOW, worksAfter: 1.2 * SLOW };

const FAULTS: readonly NetworkFault[] = named({
  delay: {
    lasts: SHORT,
    keepsLocks: true,
    isHarmless: true,
    begin: (proxy) => {
      proxy.delay(40);
      return () => proxy.delay(0);
    },
  },
  'connections cut': { lasts: 0, begin: (proxy) => proxy.cut() },
  'connections cut again and again': {
    lasts: LONG,
    begin: (proxy) => {
      const timer = setInterval(() => proxy.cut(), 60);
      return () => clearInterval(timer);
    },
  },
  'black hole, shorter than the lease': blackHole(SHORT),
  'black hole, longer than the lease': blackHole(LONG),
  'no replies': {
    lasts: LONG,
    begin: (proxy) => {
      proxy.set('drop-replies');
      return mend(proxy);
    },
  },
  // Nobody closes these connections. A client without its own timeout would wait 15 minutes for the TCP timeout.
  'half-open connections': { lasts: LONG, begin: (proxy) => proxy.halfOpen() },
  'executed, then disconnected': {
    lasts: SHORT,
    begin: (proxy) => {
      proxy.loseReplies(40, 'eval');
      return () => proxy.loseReplies(0, '');
    },
  },
  'executed twice': {
    lasts: LONG,
    keepsLocks: true,
    isHarmless: true,
    begin: (proxy) => {
      proxy.duplicate(Infinity, 'eval');
      return () => proxy.duplicate(0, '');
    },
  },
  'slow handshakes': {
    ...slow,
    begin: (proxy, { scaled }) => {
      proxy.delayHandshake(scaled(SLOW));
      proxy.cut();
      return () => proxy.delayHandshake(0);
    },
  },
  'slow names': {
    ...slow,
    needs: 'names',
    begin: (proxy, { scaled }) => {
      dns.lookup = ((...args: Parameters<typeof lookup>) =>
        void setTimeout(() => lookup(...args), scaled(SLOW))) as typeof lookup;
      proxy.cut();
      return () => void (dns.lookup = lookup);
    },
  },
  'a name that leads to another server and back, and both stay up': {
    on: ['single', 'sentinel'],
    lasts: SHORT,
    losesData: 'all',
    serverChanges: 2,
    isSilent: true,
    begin: async (proxy, { server }) => {
      proxy.leadTo((await startRedis({ password: server.password })).port);
      proxy.cut();
      return () => proxy.leadTo(undefined);
    },
  },
  ...Object.fromEntries(
    REFUSALS.map((refusal) => [`replaced, and the old server answers ${refusal}`, replaced(refusal)]),
  ),
  'replaced, and the old server replies MOVED to itself': {
    ...replaced(''),
    on: ['cluster'],
    begin: (proxy, { server: { host, port } }) => proxy.replaceServer(`MOVED 1 ${host}:${port}`),
  },
});

export const OF_THE_NETWORK: readonly Fault[] = FAULTS.map((fault) => ({
  on: ['single'],
  needs: 'proxy',
  ...fault,
  begin: (place) => fault.begin(place.proxy as FaultProxy, place),
}));
