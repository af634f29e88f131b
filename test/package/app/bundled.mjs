// What is bundled: the app, and a CommonJS library that loads the package by `require()`.
import assert from 'node:assert';
import { RedisLockService } from 'nestjs-redis-lock';
import './dist/jobs.js';
import './dist/transports.js';
import library from './library.cjs';

assert.strictEqual(library.RedisLockService, RedisLockService, 'the bundle has two copies of the package');
