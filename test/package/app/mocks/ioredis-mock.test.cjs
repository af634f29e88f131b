// Runs twice: as it is, and with a `moduleNameMapper` that maps ioredis to ioredis-mock.
const assert = require('node:assert');
const { jest: tool, test } = require('@jest/globals');
const RedisMock = require('ioredis-mock');
const { loadPackage, lockWith, startReplicas, useLocks } = require('./scenes.cjs');

if (require('ioredis') !== RedisMock) tool.doMock('ioredis', () => RedisMock);

test('the testing module works', async () => {
  const all = await loadPackage(require);
  await useLocks(all, await startReplicas(all));
});

test('RedisLockModule names the testing module', async () => {
  const all = await loadPackage(require);
  const { REDIS_URL } = process.env;
  for (const connection of [REDIS_URL, new RedisMock(REDIS_URL)]) {
    await assert.rejects(lockWith(all, connection), /RedisLockTestingModule/u);
  }
});
