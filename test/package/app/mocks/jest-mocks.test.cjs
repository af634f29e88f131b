const assert = require('node:assert');
const { afterEach, describe, jest: tool, test } = require('@jest/globals');
const { loadPackage, lockWith, startReplicas, useLocks } = require('./scenes.cjs');

// Each test loads the package again. Nest is only loaded once, because that takes long.
for (const name of ['@nestjs/common', '@nestjs/core', '@nestjs/testing', '@nestjs/platform-express', 'rxjs']) {
  const loaded = require(name);
  tool.doMock(name, () => loaded);
}

// These come first, because Jest would prefer the factory of an earlier test to an automock.
describe('mocks of CommonJS', () => {
  afterEach(() => ['ioredis', 'crypto', 'os'].forEach((name) => tool.dontMock(name)));

  test.each([
    ['automocks', undefined],
    ['factories that return a function', () => tool.fn()],
    ['factories that return nothing', () => undefined],
  ])('%s', async (_, factory) => {
    tool.resetModules();
    for (const name of ['ioredis', 'crypto', 'os']) tool.doMock(name, factory);
    const all = await loadPackage(require);

    await useLocks(all, await startReplicas(all));
    await assert.rejects(lockWith(all, process.env.REDIS_URL), /RedisLockTestingModule/u);
  });

  test('the import reads nothing of ioredis, crypto and os', async () => {
    const reads = [];
    const traps = new Proxy({}, { get: (_, trap) => void reads.push(trap) });
    tool.resetModules();
    for (const name of ['ioredis', 'crypto', 'os']) tool.doMock(name, () => new Proxy({}, traps));
    const getBuiltinModule = tool.spyOn(process, 'getBuiltinModule');

    for (const entry of ['', '/testing', '/dashboard', '/terminus']) require(`nestjs-redis-lock${entry}`);
    assert.deepStrictEqual(reads, []);
    assert.ok(!getBuiltinModule.mock.calls.flat().some((id) => /crypto|os/u.test(id)));
  });
});

require('./specs.cjs')({
  describe,
  test,
  afterEach,
  tool,
  load: require,
  mock: tool.doMock,
  unmock: tool.dontMock,
  fakeTimers: { modern: {}, legacy: { legacyFakeTimers: true }, 'real performance': { doNotFake: ['performance'] } },
});
