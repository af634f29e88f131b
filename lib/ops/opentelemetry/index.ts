export { RedisLockTelemetryModule, type RedisLockTelemetryOptions } from './redis-lock-telemetry.module.js';
