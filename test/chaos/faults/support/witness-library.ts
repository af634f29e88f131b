// One bundle, so that the health indicator and the module share their classes.
export { RedisLockModule, RedisLockService } from '../../../../lib/index.js';
export { RedisLockHealthIndicator } from '../../../../lib/terminus/index.js';
