// The health indicator and the module are compiled into one bundle, so that they share the same classes.
export { RedisLockModule, RedisLockService } from '../../../../lib/index.js';
export { RedisLockHealthIndicator } from '../../../../lib/ops/terminus/index.js';
