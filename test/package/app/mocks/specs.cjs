// The specs that Jest and Vitest share: the package under the mocks, spies and timers of an app.
const assert = require('node:assert');
const crypto = require('node:crypto');
const os = require('node:os');
const timers = require('node:timers');
const { loadPackage, lockWith, nextTurn, pause, startReplicas, useDashboard, useLocks } = require('./scenes.cjs');

const { REDIS_URL } = process.env;
const { hostname: host, port } = new URL(REDIS_URL);
const CONNECTIONS = [
  REDIS_URL,
  { cluster: [{ host, port: Number(port) }] },
  [0, 1, 2].map((index) => ({ path: `${__dirname}/unused-${index}.sock` })),
];
const NAMES_TESTING_MODULE = /RedisLockTestingModule/u;

class Client {
  options = {};
  on() {}
  connect() {}
}

const MOCKS_OF_IOREDIS = {
  'nothing in it': () => ({}),
  'only a default export': () => ({ default: Client }),
  'only the client': () => ({ Redis: Client, default: Client }),
};

const MOCKS_OF_NODE = {
  'nothing in them': { crypto: () => ({}), os: () => ({}), fs: () => ({}), worker_threads: () => ({}) },
  'only what the app uses': { crypto: () => ({ randomUUID: () => 'id' }), os: () => ({ hostname: () => 'pod' }) },
};

const realSetTimeout = setTimeout;
const STUBS = {
  'calls back at once': (callback) => (callback(), 0),
  'calls back in a microtask': (callback) => void Promise.resolve().then(callback),
  'calls back in a microtask, and returns an object': (callback) => {
    void Promise.resolve().then(callback);
    return { ref() {}, unref() {} };
  },
  'calls back at once, and returns a timer': (callback, ms) => (callback(), realSetTimeout(() => {}, ms)),
  'never calls back': () => undefined,
};

/** Under these, the package's timers shrink with those of the app. */
const WRAPPERS = {
  'calls back in an immediate': (callback) => setImmediate(() => callback()),
  'drops the delay': (callback) => realSetTimeout(callback, 0),
  'shortens the delay': (callback, ms) => realSetTimeout(callback, ms / 100_000),
};

/**
 * - `tool`: `jest` or `vi`.
 * - `load(name)` imports a module, `mock(name, factory)` mocks one, and `unmock(name)` undoes that.
 * - `fakeTimers`: the options of each kind of fake timers.
 */
module.exports = function defineSpecs({ describe, test, afterEach, tool, load, mock, unmock, fakeTimers }) {
  const mocked = [];
  const loadAgain = (mocks = {}) => {
    tool.resetModules();
    for (const [name, factory] of Object.entries(mocks)) {
      mocked.push(name);
      mock(name, factory);
    }
    return loadPackage(load);
  };
  let plain;
  const loadPlain = () => (plain ??= loadAgain());
  const useReplicas = async (all, options) => useLocks(all, await startReplicas(all, options));

  afterEach(() => {
    tool.restoreAllMocks();
    tool.useRealTimers();
    for (const name of mocked.splice(0)) unmock(name);
  });

  describe('a mock of ioredis', () => {
    test.each(Object.keys(MOCKS_OF_IOREDIS))('with %s only fails RedisLockModule on Redis', async (name) => {
      const all = await loadAgain({ ioredis: MOCKS_OF_IOREDIS[name] });
      await useReplicas(all);
      await lockWith(all, 'memory:');
      for (const connection of CONNECTIONS) await assert.rejects(lockWith(all, connection), NAMES_TESTING_MODULE);
    });

    test('that only replaces the client lets the app start, and fails its locks', async () => {
      const { AbstractConnector } = await load('ioredis');
      const all = await loadAgain({ ioredis: () => ({ AbstractConnector, Redis: Client }) });
      const isExplained = (error) => error instanceof all.LockBackendError && NAMES_TESTING_MODULE.test(error.message);
      await assert.rejects(lockWith(all, REDIS_URL), isExplained);
    });

    test('that subclasses the real client works', async () => {
      const { AbstractConnector, Redis } = await load('ioredis');
      tool.spyOn(Redis.prototype, 'sendCommand');
      const all = await loadAgain({ ioredis: () => ({ AbstractConnector, Redis: class extends Redis {} }) });
      await useReplicas(all, { url: REDIS_URL });
    });

    test('as the connection is refused', async () => {
      const all = await loadPlain();
      for (const client of [new Client(), { get: tool.fn() }]) {
        await assert.rejects(lockWith(all, client), NAMES_TESTING_MODULE);
      }
    });
  });

  describe.each(['', 'node:'])('mocks of the modules of Node, with the prefix "%s"', (prefix) => {
    test.each(Object.keys(MOCKS_OF_NODE))('with %s', async (name) => {
      const mocks = Object.entries(MOCKS_OF_NODE[name]).map(([id, factory]) => [prefix + id, factory]);
      const all = await loadAgain(Object.fromEntries(mocks));
      await useReplicas(all);
      await useReplicas(all, { url: REDIS_URL });
    });
  });

  test.each(['constants', 'nothing'])('spies on crypto and os that return %s', async (kind) => {
    // Jest itself needs `createHash()` to load a module.
    const all = await loadAgain();
    const hash = { update: () => hash, digest: () => 'hash' };
    const constants = { randomBytes: Buffer.alloc(16), randomUUID: 'id', randomFillSync: undefined, createHash: hash };
    for (const [name, value] of Object.entries(constants)) {
      tool.spyOn(crypto, name).mockReturnValue(kind === 'constants' ? value : undefined);
    }
    tool.spyOn(os, 'hostname').mockReturnValue(kind === 'constants' ? 'pod' : undefined);

    await useReplicas(all);
    await useReplicas(all, { url: REDIS_URL });
  });

  test('the dashboard works with crypto and os mocked', async () => {
    await useDashboard(await loadAgain({ 'node:crypto': () => ({}), 'node:os': () => ({}) }));
  });

  describe.each(Object.keys(STUBS))('a setTimeout() that %s', (name) => {
    const stub = (owner = globalThis) => tool.spyOn(owner, 'setTimeout').mockImplementation(STUBS[name]);

    test('since before the import', async () => {
      stub();
      stub(timers);
      const all = await loadAgain();
      await useReplicas(all);
      await useReplicas(all, { url: REDIS_URL });
    });

    test('that is also the one of node:timers', async () => {
      const all = await loadPlain();
      const realOfModule = timers.setTimeout;
      timers.setTimeout = stub();
      try {
        await useReplicas(all);
      } finally {
        timers.setTimeout = realOfModule;
      }
    });

    test.each([undefined, REDIS_URL])('from the middle of a test on, on %s', async (url) => {
      const all = await loadPlain();
      const replicas = await startReplicas(all, { url });
      const spy = stub();

      // A timer that is set again and again would burn the CPU.
      await replicas[0].locks.withLock('idle', { ttl: 600_000 }, async () => {
        const [callsBefore, since] = [spy.mock.calls.length, performance.now()];
        await pause(50);
        assert.ok(spy.mock.calls.length - callsBefore < 5 + (performance.now() - since) / 20);
      });
      await useLocks(all, replicas);
    });
  });

  test.each(Object.keys(WRAPPERS))('a setTimeout() that %s ends maxHold before a longer delay', async (name) => {
    const replicas = await startReplicas(await loadPlain());
    const work = async ({ signal }) => {
      await new Promise((resolve) => setTimeout(resolve, 3_600_000));
      return signal.reason?.reason;
    };

    tool.spyOn(globalThis, 'setTimeout').mockImplementation(WRAPPERS[name]);
    assert.strictEqual(await replicas[0].locks.withLock('slow', { maxHold: 60_000 }, work), 'maxHold');

    for (const each of replicas) await each.app.close();
  });

  test.each(['calls back at once', ...Object.keys(WRAPPERS)])(
    'a setTimeout() that %s ends a long wait',
    async (name) => {
      const all = await loadPlain();
      const replicas = await startReplicas(all);
      const [{ app, locks }] = replicas;
      app.get(all.LockTestControl).busy('taken');

      tool.spyOn(globalThis, 'setTimeout').mockImplementation(STUBS[name] ?? WRAPPERS[name]);
      await assert.rejects(locks.acquire('taken', { wait: 3_600_000 }), all.LockNotAcquiredError);

      for (const each of replicas) await each.app.close();
    },
  );

  describe.each(Object.keys(fakeTimers))('fake timers: %s', (name) => {
    test.each(['alone', 'behind a spy'])('end a wait of an hour, %s', async (kind) => {
      const all = await loadPlain();
      const [{ app, locks }, other] = await startReplicas(all);
      app.get(all.LockTestControl).busy('taken');
      await other.app.close();

      const realTurn = nextTurn();
      tool.useFakeTimers(fakeTimers[name]);
      if (kind === 'behind a spy') tool.spyOn(globalThis, 'setTimeout');
      const timedOut = assert.rejects(locks.acquire('taken', { wait: 3_600_000 }), all.LockNotAcquiredError);
      await realTurn;
      tool.advanceTimersByTime(3_700_000);
      await timedOut;

      tool.restoreAllMocks();
      tool.useRealTimers();
      await app.close();
    });
  });
};
