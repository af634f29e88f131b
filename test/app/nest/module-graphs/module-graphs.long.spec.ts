// `SEED=7 GRAPHS=1000 npm run test:all -- module-graphs` tries more.
import { expect, it } from '@jest/globals';
import { SEED } from '../../../support/seed.js';
import { brokenPromises } from './broken-promises.js';

it(`the start and the shutdown keep their promises in random module graphs (SEED=${SEED})`, async () => {
  expect(await brokenPromises(process.env.TEST_REDIS_URL ?? '', SEED)).toEqual([]);
});
