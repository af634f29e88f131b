import type { FaultProxy } from '../../../support/fault-proxy.js';
import type { RedisServer } from '../../../support/redis-server.js';
import type { TopologyName } from '../servers/start-topology.js';
import type { Fault, Place } from './fault.js';
import { effectsOn } from './faults.js';

/** Where a fault may strike. `strike()` chooses the server. */
export interface Site extends Omit<Place, 'server' | 'proxy'> {
  readonly name: TopologyName;
  /** The proxies between the apps and the servers. Only for faults with `needs: 'proxy'`. */
  readonly proxies?: ReadonlyMap<RedisServer, FaultProxy>;
}

export interface Strike {
  readonly servers: readonly RedisServer[];
  /** Ends the fault. The servers may need some more time to recover. */
  end(): Promise<void>;
}

const pickUsual = (masters: readonly RedisServer[]): RedisServer | undefined => masters[1] ?? masters[0];

/** Runs the fault's `prepare()` on the server that `strike()` picks by default. */
export async function prepareStrike(fault: Fault, { topology }: Site): Promise<void> {
  await fault.prepare?.(pickUsual(await topology.masters()) as RedisServer);
}

/**
 * Begins a fault. It strikes one server if the others can replace that server, and otherwise all masters. If the fault
 * causes a failover, this resolves after the new master has taken over.
 */
export async function strike(fault: Fault, site: Site, pick = pickUsual): Promise<Strike> {
  const { name, topology, proxies } = site;
  const { isTakenOver = false } = effectsOn(name, fault);
  const masters = await topology.masters();
  const one = pick(masters);
  if (one === undefined) throw new Error('No master runs.');
  const servers = isTakenOver || (name === 'quorum' && fault.needs === undefined) ? [one] : masters;
  const ends = await Promise.all(
    servers.map((server) => {
      const proxy = proxies?.get(server);
      return fault.begin({ ...site, server, ...(proxy && { proxy }) });
    }),
  );
  if (isTakenOver) await topology.untilPromoted?.(one);
  return {
    servers,
    end: async () => void (await Promise.all(ends.map((end) => typeof end === 'function' && end()))),
  };
}
