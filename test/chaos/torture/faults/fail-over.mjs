import { setTimeout as sleep } from 'node:timers/promises';
import { now } from '../../harness/clock.mjs';
import { until, untilWritable } from '../topologies/until.mjs';

/**
 * Injects a fault that replaces a master. Records when the new master accepts writes, and when the old one is demoted.
 * After the takeover, `onTakeover` runs, and then the fault lasts another `away` ms. With `isHurried`, the old master
 * is demoted as soon as the fault ends. Otherwise Sentinels take about ten seconds to demote it.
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
  lacksWritesSince,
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
    lacksWritesSince,
    isDown: fault.takeover === 'abrupt',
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

    // Waits until even paused workers have got a lock, or the next outage would inflate this failover's downtime.
    await until(haveAllGotLocks);
    return true;
  } finally {
    server.isFailingOver = false;
    history.strikes.push({ name: fault.name, from, to: now() });
  }
}
