export * from './redis-lock.health.js';
