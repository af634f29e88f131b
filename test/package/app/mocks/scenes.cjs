// What an app does with the package, whatever its spec has mocked. `load` imports a module as that spec would.
const assert = require('node:assert');

/** Sets no timeout, so it works under each stub. */
const nextTurn = () => new Promise(setImmediate);

/** Lets real time pass. */
function pause(ms) {
  return new Promise((resolve) => {
    const interval = setInterval(() => resolve(clearInterval(interval)), ms);
  });
}

async function until(condition) {
  while (!(await condition())) await pause(5);
}

/** Imports each entry. Only some apps have the optional peer that one of them needs. */
async function loadPackage(load) {
  const entries = ['', '/testing', '/dashboard', '/terminus'];
  if (require('../package.json').dependencies['@opentelemetry/api']) entries.push('/opentelemetry');

  const all = { Test: (await load('@nestjs/testing')).Test };
  for (const entry of entries) Object.assign(all, await load(`nestjs-redis-lock${entry}`));
  return all;
}

/** Starts two replicas, which share `url` or else a `LockTestServer`. Each has a provider with a locked method. */
async function startReplicas(all, { url, imports = [] } = {}) {
  const { Test, WithLock, RedisLockModule, RedisLockService, RedisLockTestingModule, LockTestServer } = all;
  class Wallet {
    async change(_id, work) {
      return work();
    }
  }
  const method = Object.getOwnPropertyDescriptor(Wallet.prototype, 'change');
  const locked = WithLock('wallet:{0}', { wait: 60_000 })(Wallet.prototype, 'change', method);
  Object.defineProperty(Wallet.prototype, 'change', locked ?? method);

  const server = new LockTestServer();
  const keyPrefix = `mocks-${process.pid}-${process.hrtime.bigint()}:`;
  const start = async () => {
    const lockModule = url
      ? RedisLockModule.forRoot({ connection: url, keyPrefix, commandTimeout: 60_000, shutdownGrace: 50 })
      : RedisLockTestingModule.forRoot({ server, shutdownGrace: 50 });
    const builder = Test.createTestingModule({ imports: [lockModule, ...imports], providers: [Wallet] });
    const module = await builder.compile();
    const app = await (imports.length > 0 ? module.createNestApplication({ logger: false }) : module).init();
    return { app, locks: app.get(RedisLockService), wallet: app.get(Wallet) };
  };
  return [await start(), await start()];
}

/** Uses holders, waiters, timeouts, jobs and leaders, and closes the apps while a lock is held. */
async function useLocks({ LockNotAcquiredError }, [one, two]) {
  try {
    let balance = 0;
    const deposit = async () => {
      const before = balance;
      await nextTurn();
      balance = before + 1;
    };
    await Promise.all([one, two, one, two].map(({ wallet }) => wallet.change(1, deposit)));
    assert.strictEqual(balance, 4);

    // These keys are hashed, and only differ at their ends.
    const long = 'x'.repeat(5_000);
    await one.wallet.change(`${long}a`, () => two.wallet.change(`${long}b`, nextTurn));

    const held = await one.locks.acquire('held', { ttl: 600_000 });
    assert.strictEqual(await two.locks.tryAcquire('held'), null);
    await assert.rejects(two.locks.acquire('held', { wait: 20 }), LockNotAcquiredError);
    const listed = [];
    for await (const { key } of two.locks.list()) listed.push(key);
    assert.ok(listed.includes('held'));

    let runs = 0;
    const tick = { due: new Date(), minHold: 600_000 };
    await Promise.all([one, two].map(({ locks }) => locks.runOnce('job', tick, () => (runs += 1))));
    assert.strictEqual(runs, 1);

    let leaders = 0;
    const lead = ({ signal }) => {
      leaders += 1;
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    };
    for (const { locks } of [one, two]) void locks.lead('leader', { ttl: 600_000 }, lead);
    await until(() => leaders > 0);
    await pause(20);
    assert.strictEqual(leaders, 1);
    assert.ok(held.isHeld);
  } finally {
    await two.app.close();
    await one.app.close();
  }
}

async function useDashboard(all) {
  const dashboard = all.RedisLockDashboardModule.forRoot({ guards: [{ canActivate: () => true }] });
  const [one, two] = await startReplicas(all, { imports: [dashboard] });
  try {
    await two.locks.acquire('shown', { ttl: 600_000 });
    await one.app.listen(0, '127.0.0.1');
    const url = await one.app.getUrl();

    assert.match((await get(`${url}/locks`)).headers['content-security-policy'], /'sha256-[\w+/]{43}='/u);
    assert.match((await get(`${url}/locks/data`)).text, /"key":"shown"/u);
  } finally {
    await Promise.all([one, two].map(({ app }) => app.close()));
  }
}

function get(url) {
  return new Promise((resolve, reject) => {
    const read = async (response) => ({ headers: response.headers, text: (await response.toArray()).join('') });
    require('node:http')
      .get(url, { agent: false }, (response) => resolve(read(response)))
      .on('error', reject);
  });
}

/** Starts an app with `RedisLockModule`, and acquires one lock. */
async function lockWith({ Test, RedisLockModule, RedisLockService }, connection) {
  const lockModule = RedisLockModule.forRoot({ connection, defaults: { backendWait: 50 } });
  const module = await Test.createTestingModule({ imports: [lockModule] }).compile();
  module.useLogger(false);
  try {
    await module.init();
    await module.get(RedisLockService).withLock('one', nextTurn);
  } finally {
    await module.close();
  }
}

module.exports = { loadPackage, lockWith, nextTurn, pause, startReplicas, useDashboard, useLocks };
