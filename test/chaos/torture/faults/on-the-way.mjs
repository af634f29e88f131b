import { setTimeout as sleep } from 'node:timers/promises';
import { faultsOn } from '../../harness/faults/faults.ts';
import { now } from '../../harness/clock.mjs';
import { RECONNECT_MS, siteOf } from './site.mjs';

/** The faults of the network. They strike the worker behind the proxy. */
export const onTheWay = ({ name, proxy }) =>
  Object.fromEntries(
    faultsOn(name)
      .filter(({ needs, isSilent }) => needs === 'proxy' && !isSilent && proxy !== undefined)
      .map((fault) => [fault.name, { weight: 1, inject: (context) => play(fault, context) }]),
  );

async function play(fault, context) {
  const { server, crew, history } = context;
  const site = siteOf(context);
  const from = now();
  // Only the worker behind the proxy is recorded as cut off, because all others can reach the server.
  const ends = new Map();
  const cutOff = () => {
    for (const name of fault.isHarmless ? [] : crew.behindProxy())
      if (!ends.has(name)) ends.set(name, history.cutOffFrom(name, from));
  };
  cutOff();
  const end = await fault.begin({ ...site, proxy: server.proxy });
  await sleep(site.scaled(fault.lasts));
  await end?.();
  // Waits longer, because connections that were opened during the fault may still be slow.
  await sleep(site.scaled(fault.worksAfter ?? 0));
  // The worker may have been replaced meanwhile, so its successor is recorded as cut off too.
  cutOff();
  for (const endCutOff of ends.values()) endCutOff(now() + RECONNECT_MS);
  return true;
}
