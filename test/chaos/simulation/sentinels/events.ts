// Events that happen to the pods. Each resolves when the next may begin, but its effects may last longer.
import type { Opinion } from './hosts.js';
import type { Pod, World } from './world.js';

/** How long the old master of a planned failover stays writable. */
const DEMOTION_MS = 10_000;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

type Event = (world: World) => void | Promise<void>;

export const EVENTS = {
  /** At first, only the Sentinel that led the failover knows the new master. */
  'a failover'(world) {
    const { master: old, epoch } = world.truth;
    const leader = world.dice.tryPick(world.upSentinels.filter(({ opinion }) => opinion.master === old));
    const next = world.dice.tryPick(world.pods.filter(({ server }) => server !== old && server.state === 'up'));
    if (leader === undefined || next === undefined) return;

    world.truth = { master: next.server, epoch: epoch + 1 };
    next.server.isWritable = true;
    next.server.promotedIn = world.truth.epoch;
    leader.switchTo(world.truth);
    old.become(world.dice.pick('up', 'up', 'frozen', 'dead'));
    world.after(DEMOTION_MS, () => (old.isWritable = world.truth.master === old));
    world.log(`${leader.address} promotes ${next.server.address}, and ${old.address} is ${old.state}`);
  },

  async 'a Sentinel restarts with fresh settings'(world) {
    const pod = pickDispensable(world);
    if (pod === undefined) return;

    pod.sentinel.become('dead');
    await sleep(world.dice.between(0, 3_000));
    startAfresh(world, pod, freshOpinion(world, pod), world.dice.pick('keeps its address', 'moves'));
  },

  /** An operator or a script runs `SENTINEL REMOVE` and then `SENTINEL MONITOR` with the wrong server. */
  'a running Sentinel is given fresh settings'(world) {
    const pod = pickDispensable(world);
    if (pod === undefined) return;

    pod.sentinel.peers.clear();
    pod.sentinel.switchTo(freshOpinion(world, pod));
    world.log(`${pod.sentinel.address} names ${pod.server.address}`);
  },

  /** Real Sentinels stall like this while their DNS lookups time out. */
  async 'Sentinels stall'(world) {
    const stalling = world.dice.pick(world.upSentinels, world.upSentinels.slice(1));
    for (let stalls = world.dice.between(1, 3); stalls > 0; stalls -= 1) {
      for (const sentinel of stalling) sentinel.become('frozen');
      await sleep(5_000);
      for (const sentinel of stalling) sentinel.become('up');
      await sleep(300);
    }
  },

  'a Sentinel goes silent'(world) {
    const sentinel = pickDispensable(world)?.sentinel;
    if (sentinel === undefined) return;

    sentinel.become('frozen');
    world.after(world.dice.between(1_000, 60_000), () => sentinel.become('up'));
    world.log(`${sentinel.address} is silent`);
  },

  /** Each new Sentinel is configured with the right master, and learns its epoch from the other Sentinels. */
  async 'the Sentinels are replaced one by one'(world) {
    for (let rounds = world.dice.pick(1, 5); rounds > 0; rounds -= 1) {
      for (const pod of world.pods) {
        if (!isDispensable(world, pod)) continue;

        pod.sentinel.become(world.dice.pick('frozen', 'dead'));
        startAfresh(world, pod, { master: world.truth.master, epoch: 0 }, 'moves');
        await sleep(2_500);
      }
    }
  },

  /** Only one pod comes back. The old master may be left running. */
  async 'all pods are replaced by one'(world) {
    // A process that only knows one Sentinel's address could not find the new Sentinel.
    if (world.listing === 'one address') return;

    for (const { sentinel, server } of world.pods) {
      sentinel.become(world.listing === 'a balancer' ? world.dice.pick('frozen', 'dead') : 'dead');
      if (server.state === 'up') server.become(world.dice.pick('up', 'frozen', 'dead'));
    }
    await sleep(2_000);

    const pod = world.dice.pick(...world.pods);
    pod.server = world.startServer();
    pod.server.isWritable = true;
    world.truth = { master: pod.server, epoch: 0 };
    startAfresh(world, pod, world.truth, 'keeps its address');
  },

  'the connections to the master break'(world) {
    world.truth.master.cutConnections();
  },
} satisfies Record<string, Event>;

function pickDispensable(world: World): Pod | undefined {
  return world.dice.tryPick(world.pods.filter((pod) => isDispensable(world, pod)));
}

/** Whether a majority of the Sentinels is up and knows the last failover, even without this one. */
function isDispensable({ pods, upSentinels, truth }: World, { sentinel }: Pod): boolean {
  const knowsTruth = ({ master, epoch }: Opinion): boolean => master === truth.master && epoch === truth.epoch;
  const others = upSentinels.filter((other) => other !== sentinel && knowsTruth(other.opinion));
  return sentinel.state === 'up' && others.length > pods.length / 2;
}

/** Fresh settings name the pod's server as master, although it may be a replica or a restarted, empty master. */
function freshOpinion(world: World, pod: Pod): Opinion {
  if (pod.server !== world.truth.master) {
    if (pod.server.state !== 'up') pod.server = world.startServer();
    pod.server.isWritable = world.dice.pick(true, false);
  }
  return { master: pod.server, epoch: 0 };
}

/** Starts a new Sentinel in the pod. It only knows its peers from the start if its Helm chart lists them. */
function startAfresh(world: World, pod: Pod, opinion: Opinion, place: 'keeps its address' | 'moves'): void {
  const keepsAddress = place === 'keeps its address' || world.listing === 'addresses';
  if (keepsAddress) pod.sentinel.become('dead');
  pod.sentinel = world.startSentinel(opinion, keepsAddress ? pod.sentinel.address : undefined);

  const peers = world.dice.pick(
    [],
    world.pods.filter((other) => other !== pod),
  );
  for (const { sentinel } of peers) pod.sentinel.peers.set(sentinel.address, sentinel);

  const role = opinion.master.isWritable ? 'writable' : 'a replica';
  world.log(`${pod.sentinel.address} starts with ${peers.length} peers, and names ${opinion.master.address} (${role})`);
}
