import { setTimeout as sleep } from 'node:timers/promises';
import { effectsOn, faultsOn } from '../../harness/faults/faults.ts';
import { OF_THE_SERVER } from '../../harness/faults/of-the-server.ts';
import { strike } from '../../harness/faults/strike.ts';
import { now } from '../../harness/clock.mjs';
import { untilServers } from '../../harness/servers/until-servers.ts';
import { failOver } from './fail-over.mjs';
import { RECONNECT_MS, siteOf } from './site.mjs';

/** How long an old master may stay away after it was replaced. */
const LONGEST_AWAY_MS = 3_000;

/** The faults that can strike the servers of this topology. */
export const onServers = ({ name }) =>
  Object.fromEntries(
    faultsOn(name)
      .filter(({ needs, isSilent }) => needs === undefined && !isSilent)
      .map((fault) => [
        fault.name,
        {
          weight: weightOf(fault, name),
          comes: quarantines(fault, name) ? 'last' : undefined,
          inject: (context) => play(fault, context),
        },
      ]),
  );

/** Whether the fault quarantines a quorum server. Such a fault delays other server faults, so it is last and rare. */
const quarantines = (fault, name) => name === 'quorum' && fault.losesData !== undefined;

const weightOf = (fault, name) => (OF_THE_SERVER.includes(fault) || quarantines(fault, name) ? 1 : 3);

async function play(fault, context) {
  const { server, random } = context;
  if (!(await server.isReadyForFault())) return false;
  const picked = random.pick(...(await server.topology.masters()));
  if (effectsOn(server.name, fault).isTakenOver) {
    const place = { ...siteOf(context), server: picked };
    return failOver({ ...context, fault, place, away: random.between(0, LONGEST_AWAY_MS) });
  }
  await strikeAndRecord(fault, picked, context);
  if (quarantines(fault, server.name)) await untilQuarantineBegins(context);
  return true;
}

/**
 * A server that lost its data only begins its quarantine once one worker has watched it for five seconds. Few workers
 * run undisturbed that long, so this shields one from faults. Otherwise the next server fault might wait forever.
 */
async function untilQuarantineBegins({ crew, server, random }) {
  const worker = await untilServers(() => crew.pick(random));
  worker.isReserved = true;
  try {
    await untilServers(() => server.hasAllNodeIds());
  } finally {
    worker.isReserved = false;
  }
}

/** Injects the fault, and records the outage and the data loss that it may cause. */
async function strikeAndRecord(fault, picked, context) {
  const { server, history } = context;
  const { isHarmless, losesData } = effectsOn(server.name, fault);
  const from = now();
  const endOutage = isHarmless ? () => undefined : history.outageFrom(from);
  try {
    const site = siteOf(context);
    const { end } = await strike(fault, site, () => picked);
    await sleep(site.scaled(fault.lasts));
    await end();
    await server.topology.untilSettled();
  } finally {
    if (losesData !== undefined) history.loss({ keys: undefined, from, to: now(), isTrusted: losesData === 'all' });
    endOutage(now() + RECONNECT_MS);
    history.strikes.push({ name: fault.name, from, to: now() });
  }
}
