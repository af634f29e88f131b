/** Points `TEST_REDIS_URL` at the Redis server that global-setup.mjs started for this Jest worker. */
const worker = Number(process.env.JEST_WORKER_ID ?? 1);
process.env.TEST_REDIS_URL = process.env.TEST_REDIS_URLS?.split(' ')[worker - 1] ?? '';
