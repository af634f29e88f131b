// The spec as a program. test/package bundles it, and runs it beside the tarball on each major version of Nest.
import { deepStrictEqual } from 'node:assert';
import { SEED } from '../../../support/seed.js';
import { brokenPromises } from './broken-promises.js';

deepStrictEqual(await brokenPromises(process.env.REDIS_URL ?? '', SEED), []);
