import type { SimulatedRedis } from '../redis/simulated-redis.js';
import type { SimulatedFleet } from './simulated-fleet.js';
import type { Span } from './history.js';
import type { JobServers } from './job-servers.js';
import type { Operator } from './operator.js';
import type { Fault } from './plan.js';
import type { Stage } from './stage.js';

/** A client drops a connection that has been silent for this long. */
const LONGEST_SILENCE_MS = 2_500;

export interface Targets {
  readonly stage: Stage;
  readonly servers: JobServers;
  readonly fleet: SimulatedFleet;
  readonly operator: Operator;
}

export function strike(targets: Targets, { kind, slot, ms }: Omit<Fault, 'at'>): void {
  const { stage, servers, fleet, operator } = targets;
  const { history } = stage;
  const replica = fleet.replicaIn(slot);
  stage.log?.('world', `FAULT r${slot} ${kind}, ${ms} ms`);
  stage.staysBusyFor(0);

  switch (kind) {
    case 'dies':
      return replica && fleet.kill(replica, ms);
    case 'shuts down':
      return replica && fleet.shutDown(replica, ms);
    case 'is added':
      return fleet.start(slot);
    case 'is scaled down':
      return fleet.scaleDown(slot);
    case 'freezes':
      return replica?.freeze(ms);
    case 'is cut':
      return replica?.cutOff(0);
    case 'is cut off':
      return replica?.cutOff(ms);
    case 'loses replies':
      return replica?.fallSilent(Math.min(ms, LONGEST_SILENCE_MS));
    case 'is called manually':
      return fleet.callManually(slot);
    case 'removes the job':
      return fleet.removeJob(slot, ms);
    case 'adds the job anew':
      // Half of the time, add the job again at once, as an app does to change the job's options.
      return fleet.removeJob(slot, ms % 2 === 0 ? 0 : ms, true);
    case 'all remove the job':
      return stage.plan.skews.forEach((_, each) => stage.at(stage.now + 5 * each, () => fleet.removeJob(each, ms)));
    case 'all die':
      return fleet.replicas.forEach((each, index) => fleet.kill(each, ms + 3 * index));
    case 'all shut down':
      return fleet.replicas.forEach((each, index) => fleet.shutDown(each, ms + 3 * index));
    case 'Redis is down':
    case 'Redis freezes':
      return stopServers(targets, servers.all, history.outages, { ms, isDown: kind === 'Redis is down' });
    case 'a server is down':
    case 'a server freezes': {
      const one = servers.all.slice(slot, slot + 1);
      return stopServers(targets, one, history.serverOutages, { ms, isDown: kind === 'a server is down' });
    }
    case 'Redis loses its data':
      return servers.loseData();
    case 'Redis restarts empty':
      stopServers(targets, servers.all, history.outages, { ms, isDown: true });
      return servers.loseData();
    case 'Redis takes a snapshot':
      return servers.takeSnapshot();
    case 'Redis restarts from its snapshot':
      stopServers(targets, servers.all, history.outages, { ms, isDown: true });
      return servers.loadSnapshot();
    case 'the job is paused':
      return operator.pause(ms);
    case 'the job is resumed':
      return operator.resume();
    case 'the job is forgotten':
      return operator.forget();
    case 'is run again':
      return operator.runAgainAfter(ms, (due) => fleet.runAgain(slot, due));
    case 'the clock of Redis is set back':
      history.setBackAt = stage.now;
      history.setBackMs = ms;
      return servers.all.forEach((server) => server.step(-ms));
    case 'the lock is released by force':
      return operator.forceRelease();
  }
}

/**
 * Takes the servers down, or freezes them, for `ms`. A single server that was down has restarted, with or without its
 * data. Does nothing if another outage is in progress.
 */
function stopServers(
  { stage, servers, fleet, operator }: Targets,
  stopped: readonly SimulatedRedis[],
  outages: Span[],
  { ms, isDown }: { readonly ms: number; readonly isDown: boolean },
): void {
  const { history, now } = stage;
  if ([...history.outages, ...history.serverOutages].some(({ to }) => to >= now)) return;

  const isRestart = isDown && servers.all.length === 1;
  outages.push({ from: now, to: now + ms });
  if (isRestart) history.restarts.push({ from: now, to: now + ms });
  stage.staysBusyFor(ms);

  for (const server of stopped) {
    if (isDown) {
      server.isUp = false;
      for (const { links } of [...fleet.replicas, operator.replica]) links[servers.all.indexOf(server)]?.cutAll();
    } else {
      server.freeze();
    }

    stage.time.setTimer(ms, () => {
      if (isRestart) server.beginRun('restart');
      server.isUp = true;
      server.thaw();
    });
  }
}
