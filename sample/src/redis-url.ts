/** All processes of the shop keep their locks and their stock in this Redis. */
export const REDIS_URL = process.env.REDIS_URL ?? 'redis://localhost:6379';
