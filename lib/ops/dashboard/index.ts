export { RedisLockDashboardModule, type RedisLockDashboardOptions } from './redis-lock-dashboard.module.js';
