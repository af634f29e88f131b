import { setTimeout as sleep } from 'node:timers/promises';
import { now } from '../../harness/clock.mjs';
import { until, untilWritable } from '../topologies/until.mjs';

/**
 * Lets a fault strike a master. Records when its successor accepts writes, and when the old master has lost its role.
 * `away`: how long the fault lasts after the successor has taken over, in ms. `onTakeover` runs before that time.
 * `isHurried`: the old master is demoted right after that time. Otherwise Sentinels take about ten seconds to do so.
 */
export async function failOver({
  server,
  crew,
  history,
  fault,
  place,
  away = 0,
  onTakeover,
  isHurried = false,
  from = now(),
}) {
  const { topology, clients } = server;
  const old = place.server;
  const keys = await server.keysOf(old);
  if (keys?.length === 0) return false;
  // A planned Cluster failover loses no writes, because the master pauses its clients until the replica has caught up.
  const losesWrites = !(fault.takeover === 'planned' && server.name === 'cluster');
  const record = history.failOver({
    kind: fault.name,
    keys,
    losesWrites,
    hasSentinels: server.name === 'sentinel',
    from,
  });
  server.isFailingOver = true;
  try {
    const end = await fault.begin(place);
    const next = await topology.untilPromoted(old);
    record.isNamed(now());
    record.isWritable(await untilWritable(clients.of(next), keys?.[0]));
    server.isTakenOverBy(next);
    const haveAllGotLocks = crew?.watchForLocks(record.entry) ?? (() => true);
    const isDead = old.state === 'dead';
    if (isDead) record.isOver(now());
    await onTakeover?.();
    await sleep(away);
    if (old.state === 'frozen') record.comesBack(now());
    await end?.();
    if (isHurried) await topology.untilSettled();
    if (!isDead) record.isOver(await until(async () => (await clients.of(old).role())[0] !== 'master'));
    if (!isHurried) await topology.untilSettled();

    // Waits for workers that were halted since the takeover. Otherwise the next outage would count as their wait here.
    await until(haveAllGotLocks);
    return true;
  } finally {
    server.isFailingOver = false;
    history.strikes.push({ name: fault.name, from, to: now() });
  }
}
