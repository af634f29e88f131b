// Runs the real resolver against simulated Sentinels, and checks the guarantees in docs/high-availability.md.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { SEED } from '../../../support/seed.js';
import { watch } from '../../../support/watch.js';
import { EVENTS, sleep } from './events.js';
import { findWitness, FORMER_MASTER, MEMORY_MS } from './former-master.js';
import type { Sentinel, Server } from './hosts.js';
import { Process } from './process.js';
import { World } from './world.js';

const WORLDS = Number(process.env.WORLDS ?? 30);
const EVENTS_PER_WORLD = 5;

/** Within this time, all running Sentinels have heard from each other. */
const GOSSIP_MS = 4_000;
/** How long a process may take to give up a master that does not work. */
const GIVE_UP_MS = 10_000;
const MAX_DELAY_MS = 2_000;
/** A busy process notices a silent Sentinel within this time: its next query, and those sent meanwhile, time out. */
const NOTICE_MS = 3_000;
/** The longest delay of a lock that does not have to wait for a Sentinel's timeout. */
const SHORT_DELAY_MS = 500;

type Fail = (finding: string) => void;

const works = ({ state, isWritable }: Server): boolean => state === 'up' && isWritable;
const ago = (time: number): number => performance.now() - time;

/** Each Sentinel's last reply to this process, if the process may still remember it. */
function heardBy(world: World, { name }: Process) {
  return world.sentinels.flatMap((sentinel) => {
    const told = sentinel.told.get(name);
    return told === undefined || ago(told.at) >= MEMORY_MS ? [] : { ...told, sentinel };
  });
}

function watchGrants(world: World, running: Process, fail: Fail): void {
  running.onGrant = (server) => {
    const witness = findWitness(world, running.name, server);
    if (witness !== undefined)
      fail(`${FORMER_MASTER}: ${server.address}, although ${witness.address} knows its successor`);
  };
}

/** Checks that a process only follows a minority of Sentinels away from a working master if their epoch is greater. */
function watchMoves(world: World, running: Process, fail: Fail): void {
  running.onLeave = (server) => {
    world.log(`${running.name} leaves ${server.address}`);
    const heard = heardBy(world, running);
    const inFavour = heard.filter(
      ({ master, sentinel }) => master === server && world.pods.some((pod) => pod.sentinel === sentinel),
    );
    if (!works(server) || inFavour.length <= world.pods.length / 2) return;

    const epoch = Math.max(...inFavour.map((each) => each.epoch));
    const against = heard.filter(({ master }) => master !== server);
    const isOutranked = against.some((each) => each.epoch > epoch);
    // Without epochs, a process treats a running Sentinel's switch to another master as a failover. An idle process may
    // see the switch late, and only then starts to remember it for `MEMORY_MS`. So allow twice that time.
    const looksLikeFailover =
      !world.showsEpochs && against.some(({ sentinel }) => ago(sentinel.switchedAt) < 2 * MEMORY_MS);
    if (!isOutranked && !looksLikeFailover) fail(`a minority has moved the process away from ${server.address}`);
  };
}

/** Checks that silent Sentinels make no lock fail, and delay none once a busy process has noticed their silence. */
async function checkLock(world: World, running: Process, isBusy: boolean, fail: Fail): Promise<void> {
  const { truth } = world;
  const { server, client, failedAt } = running;
  const startedAt = performance.now();
  const grantedBy = await running.lock();
  const delay = ago(startedAt);

  const wasUndisturbed = server === truth.master && world.truth === truth && works(server) && client?.isOpen === true;
  if (!wasUndisturbed) return;

  // A process queries the Sentinels when the master replies. So while locks fail, it may not notice a silent Sentinel.
  const hasKeptQuerying = isBusy && failedAt < startedAt - NOTICE_MS;
  const isSilenceKnown = hasKeptQuerying && world.sentinels.every(({ since }) => since < startedAt - NOTICE_MS);
  const limit = isSilenceKnown ? SHORT_DELAY_MS : MAX_DELAY_MS;
  if (grantedBy === undefined || delay > limit)
    fail(`a lock was ${grantedBy ? 'granted' : 'refused'} after ${delay} ms`);
}

/** Checks that, after the last event, a running process soon uses the master that a new process would pick. */
async function checkAgreement(world: World, running: Process, fail: Fail): Promise<void> {
  await sleep(GOSSIP_MS);
  const newcomer = new Process(world, 'a new process');
  const startedAt = performance.now();

  // The process may try each frozen master that it remembers, one after the other.
  const frozen = new Set(heardBy(world, running).flatMap(({ master }) => (master.state === 'frozen' ? master : [])));
  const limit = GIVE_UP_MS * Math.max(1, frozen.size);

  let lastLockAt = startedAt;
  while (ago(startedAt) < MEMORY_MS + MAX_DELAY_MS) {
    const [ofNewcomer, ofRunning] = await Promise.all([newcomer.lock(), running.lock(), sleep(1_000)]);
    if (ofRunning !== undefined || ofNewcomer === undefined) lastLockAt = performance.now();
    if (ago(lastLockAt) > limit) fail('only a new process gets locks');
  }

  const [expected, actual] = await Promise.all([newcomer.lock(), running.lock()]);
  const standingOf = (address: string | undefined): string => {
    const epochs = world.upSentinels.flatMap(({ opinion }) =>
      opinion.master.address === address ? opinion.epoch : [],
    );
    return epochs.join();
  };
  // If the Sentinels support both masters equally, each process may keep the one that it has.
  const isTie = standingOf(actual) === standingOf(expected);
  if (!isTie) fail(`a new process uses ${expected}, and the running one ${actual}`);
  newcomer.stop();
}

async function playEvents(world: World, running: Process, fail: Fail): Promise<void> {
  // Even an idle process gets a reply and reconnects every 25 s, because of its `EndpointWatcher`. If its options list
  // only one address, all Sentinels that it knows could vanish in those 25 s. So such a process is always busy here.
  const isBusy = world.dice.pick(true, true, false) || world.listing === 'one address';
  world.log(`the process is ${isBusy ? 'busy' : 'idle'}`);
  setInterval(() => (isBusy ? void checkLock(world, running, true, fail) : undefined), 400);
  setInterval(() => void checkLock(world, running, false, fail).then(() => running.redial()), 25_000);

  for (let count = 0; count < EVENTS_PER_WORLD; count += 1) {
    await sleep(world.dice.between(0, 6_000));
    const [name, event] = world.dice.pick(...Object.entries(EVENTS));
    world.log(name);
    await event(world);
  }

  world.calmDown();
  await checkAgreement(world, running, fail);
}

/**
 * Triggers failovers while the process is idle. If a failover's announcement is lost and the process stays idle for a
 * second, it can only learn of the new master by polling the Sentinels for its next lock.
 */
async function playQuietFailovers(world: World, running: Process, fail: Fail): Promise<void> {
  for (let count = 0; count < EVENTS_PER_WORLD; count += 1) {
    await sleep(GOSSIP_MS);
    EVENTS['a failover'](world);
    await sleep(world.dice.between(800, 1_600));
    await checkLock(world, running, false, fail);
  }
}

beforeEach(() => void jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask'] }));
afterEach(() => {
  jest.useRealTimers();
  jest.restoreAllMocks();
});

/** Lets the fake time pass until the script has ended. */
async function run(world: World, script: (running: Process) => Promise<void>): Promise<void> {
  jest.spyOn(Math, 'random').mockImplementation(world.dice.random);
  const running = new Process(world, 'the process');

  const game = watch(sleep(1_000).then(() => script(running)));
  while (game.state === 'pending') await jest.advanceTimersByTimeAsync(1_000);

  running.stop();
  await jest.advanceTimersByTimeAsync(GIVE_UP_MS);
  if (game.state === 'rejected') throw game.error;
}

/** Returns the world's trace up to the first violated guarantee, or `undefined` if all guarantees held. */
async function findFailure(world: World, play: typeof playEvents): Promise<string | undefined> {
  let failure: string | undefined;
  const fail: Fail = (finding) => {
    world.log(finding);
    failure ??= world.trace.join('\n');
  };

  await run(world, (running) => {
    watchGrants(world, running, fail);
    watchMoves(world, running, fail);
    return play(world, running, fail);
  });
  return failure;
}

describe.each(Array.from({ length: WORLDS }, (_, index) => SEED + index))('with the Sentinels of seed %i', (seed) => {
  it('a process follows the right master through random failovers and Sentinel faults', async () => {
    expect(await findFailure(new World(seed), playEvents)).toBeUndefined();
  });

  it('an idle process gets no lock from the old master a second after a failover', async () => {
    const world = new World(seed, { showsEpochs: true, hasPoorNetwork: true });
    expect(await findFailure(world, playQuietFailovers)).toBeUndefined();
  });
});

describe('in cases that random worlds seldom have, a process', () => {
  /** Points the first Sentinel at a new master, and returns that address. The old master stays writable too. */
  function switchOneSentinel(world: World): string {
    const master = world.startServer();
    master.isWritable = true;
    world.upSentinels[0]?.switchTo({ master, epoch: world.truth.epoch });
    return master.address;
  }

  it('without epochs, follows one Sentinel to a new master, and later returns to the majority', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'addresses', showsEpochs: false });
    await run(world, async (running) => {
      const next = switchOneSentinel(world);
      await sleep(MAX_DELAY_MS);
      expect(await running.lock()).toBe(next);

      await sleep(MEMORY_MS);
      expect(await running.lock()).toBe(world.truth.master.address);
    });
  });

  it('without epochs, follows a switch that happens while it is connecting to the frozen old master', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'addresses', showsEpochs: false });
    await run(world, async (running) => {
      world.truth.master.become('frozen');
      running.redial();
      await sleep(1_000);

      const next = switchOneSentinel(world);
      await sleep(1_000);
      expect(await running.lock()).toBe(next);
    });
  });

  it('follows Sentinels that are replaced faster than a query times out, while its connection keeps breaking', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'one address' });
    await run(world, async (running) => {
      for (const pod of Array.from({ length: 10 }, () => world.pods).flat()) {
        pod.sentinel.become('frozen');
        pod.sentinel = world.startSentinel(world.truth);
        for (const sentinel of world.upSentinels) world.sayHello(sentinel);

        world.truth.master.cutConnections();
        expect(await running.lock()).toBe(world.truth.master.address);
      }
    });
  });

  it('ignores a configured Sentinel that has missed a failover and the replacement of all its peers', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'one address', showsEpochs: true });
    await run(world, async (running) => {
      const [seed] = world.upSentinels;
      seed?.become('frozen');
      const master = world.startServer();
      master.isWritable = true;
      world.truth = { master, epoch: world.truth.epoch + 1 };

      for (const pod of Array.from({ length: 5 }, () => world.pods.slice(1)).flat()) {
        pod.sentinel.become('dead');
        pod.sentinel = world.startSentinel(world.truth);
        // A lock may rely on a poll that is a second old, so wait until even such a poll shows the new Sentinel.
        await sleep(GOSSIP_MS + 1_000);
        await running.lock();
      }
      expect(await running.lock()).toBe(master.address);

      // The frozen Sentinel resumes. The process can reach it, but the other Sentinels have not updated it yet.
      jest.spyOn(world, 'sayHello').mockImplementation(() => undefined);
      seed?.become('up');
      await sleep(GIVE_UP_MS);
      expect(await running.lock()).toBe(master.address);
    });
  });

  it('keeps the master of stopped Sentinels for a while, and then follows one with a lower epoch', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'addresses', showsEpochs: true });
    const old = world.truth.master;
    for (const sentinel of world.upSentinels) sentinel.switchTo({ master: old, epoch: 7 });

    await run(world, async (running) => {
      await running.lock();
      for (const sentinel of world.upSentinels) sentinel.become('dead');
      const master = world.startServer();
      master.isWritable = true;
      world.startSentinel({ master, epoch: 2 }, world.seeds[0]);

      await sleep(GIVE_UP_MS);
      expect(await running.lock()).toBe(old.address);

      await sleep(MEMORY_MS - GIVE_UP_MS);
      expect(await running.lock()).not.toBe(old.address);
      await sleep(MAX_DELAY_MS);
      expect(await running.lock()).toBe(master.address);
    });
  });

  describe('behind a load balancer that picks another Sentinel after a failover', () => {
    /** The Sentinel behind the balancer announces a failover. The next dial reaches another one, which lags behind. */
    async function failOver(
      world: World,
      running: Process,
    ): Promise<{ readonly master: Server; readonly leader: Sentinel }> {
      const [leader, other] = world.upSentinels as [Sentinel, Sentinel];
      await running.lock();

      const master = world.startServer();
      master.isWritable = true;
      jest.mocked(world.dice.tryPick).mockReturnValue(other);
      leader.switchTo({ master, epoch: world.truth.epoch + 1 });
      await sleep(MAX_DELAY_MS);
      return { master, leader };
    }

    function createWorld(): World {
      const world = new World(1, { hasPoorNetwork: false, listing: 'a balancer', showsEpochs: true });
      jest.spyOn(world, 'sayHello').mockImplementation(() => undefined);
      jest.spyOn(world.dice, 'tryPick').mockReturnValue(world.upSentinels[0]);
      for (const { peers } of world.upSentinels) peers.clear();
      return world;
    }

    it('stays on the new master, and only follows a lower epoch that lasts', async () => {
      const world = createWorld();
      await run(world, async (running) => {
        const { master } = await failOver(world, running);
        expect(await running.lock()).toBe(master.address);

        await sleep(GOSSIP_MS);
        await running.lock();
        expect(await running.lock()).toBe(world.truth.master.address);
      });
    });

    it('finds the previous Sentinel among the peers, and follows its next failover', async () => {
      const world = createWorld();
      await run(world, async (running) => {
        const { leader } = await failOver(world, running);
        world.upSentinels[1]?.peers.set(leader.address, leader);
        const master = world.startServer();
        master.isWritable = true;
        leader.switchTo({ master, epoch: leader.opinion.epoch + 1 });

        await sleep(1_100);
        await running.lock();
        expect(await running.lock()).toBe(master.address);
      });
    });
  });

  it('does not connect to a Sentinel that its peers still list, but consider down', async () => {
    const world = new World(1, { hasPoorNetwork: false, listing: 'one address' });
    await run(world, async (running) => {
      running.stop();
      const gone = world.upSentinels.at(-1);
      gone?.become('frozen');
      await sleep(GIVE_UP_MS);

      const newcomer = new Process(world, 'a new process');
      await newcomer.lock();
      expect(gone?.clients.size).toBe(0);
      newcomer.stop();
    });
  });
});
