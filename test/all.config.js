import config, { LONG } from '../jest.config.js';

// The tests read these, also in the processes that they start. TEST_ALL=rest leaves out what `npm test` runs as a whole.
const { TEST_ALL = 'yes', TEST_PLATFORMS = 'Express,Fastify' } = process.env;
Object.assign(process.env, { TEST_ALL, TEST_PLATFORMS });

/** `npm test` only runs their first worlds. */
const SIMULATIONS = ['**/test/chaos/simulation/simulation.spec.ts', '**/test/chaos/simulation/jobs/jobs.spec.ts'];

/** @type {import('jest').Config} */
export default {
  ...config,
  rootDir: '..',
  testMatch: TEST_ALL === 'rest' ? [LONG, ...SIMULATIONS] : ['<rootDir>/test/**/*.spec.ts'],
};
