import config, { LONG } from '../jest.config.js';

// The tests read these, also in the processes that they start. TEST_ALL=rest leaves out what `npm test` runs as a whole.
const { TEST_ALL = 'yes', TEST_PLATFORMS = 'Express,Fastify' } = process.env;
Object.assign(process.env, { TEST_ALL, TEST_PLATFORMS });

/** @type {import('jest').Config} */
export default {
  ...config,
  rootDir: '..',
  testMatch:
    TEST_ALL === 'rest' ? [LONG, '**/test/chaos/simulation/simulation.spec.ts'] : ['<rootDir>/test/**/*.spec.ts'],
};
