import config from '../jest.config.js';

process.env.TEST_PLATFORMS ??= 'Express,Fastify';

/** @type {import('jest').Config} */
export default {
  ...config,
  rootDir: '..',
  testMatch: ['<rootDir>/test/**/*.spec.ts'],
  // Specs that measure real time need the machine to themselves.
  maxWorkers: 1,
};
