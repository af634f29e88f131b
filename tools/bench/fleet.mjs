// Measures what idle apps with TLS cost a Redis server. `npm run bench:fleet -- --help` lists the options.
import 'reflect-metadata';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { Redis } from 'ioredis';
import { freePort } from '../redis-server/free-port.ts';
import { digits, table } from '../../test/support/markdown.mjs';
import { readOptions } from '../../test/support/options.mjs';
import { prepare, startServer } from './prepare.mjs';

const { apps, seconds, skew, ...options } = readOptions({
  apps: { takes: 'NUMBER', default: 1_000, help: 'how many apps connect' },
  seconds: { takes: 'NUMBER', default: 90, help: 'how long to measure' },
  skew: { takes: 'NUMBER', default: 5, help: 'by how many milliseconds their clocks are wrong at most' },
  'no-build': { help: 'uses the package as it was built last' },
});
prepare({ build: !options['no-build'], needsRivals: false });
const { RedisLockModule, RedisLockService } = await import('./node_modules/nestjs-redis-lock/dist/esm/index.js');

// The apps share this process, but real ones would not share a clock.
const exactNow = Date.now;
Date.now = () => exactNow() + Math.round((2 * Math.random() - 1) * skew);

// A handshake with RSA costs the server more than one with an elliptic curve.
const folder = mkdtempSync(join(tmpdir(), 'fleet-'));
process.on('exit', () => rmSync(folder, { recursive: true }));
const [key, cert] = [join(folder, 'key'), join(folder, 'cert')];
const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=redis -addext subjectAltName=IP:127.0.0.1'.split(' ');
execFileSync('openssl', [...request, '-keyout', key, '-out', cert], { stdio: 'pipe' });

/** Starts a server, and calls `connect` once for each app. */
async function startFleet(connect) {
  const port = await freePort();
  const files = ['--tls-cert-file', cert, '--tls-key-file', key];
  const server = await startServer({ args: ['--tls-port', `${port}`, '--tls-auth-clients', 'no', ...files] });
  for (let app = 0; app < apps; app += 1) await connect({ host: '127.0.0.1', port, tls: { ca: readFileSync(cert) } });
  return server;
}

/** Percent of a core, and new connections per second. */
async function measure(server) {
  const read = async () => {
    const info = await server.command('INFO');
    const figure = (name) => Number(new RegExp(`^${name}:(\\S+)`, 'mu').exec(info)[1]);
    return [100 * (figure('used_cpu_sys') + figure('used_cpu_user')), figure('total_connections_received')];
  };
  const before = await read();
  await sleep(seconds * 1_000);
  return (await read()).map((figure, index) => (figure - before[index]) / seconds);
}

const silent = await startFleet((connection) => new Redis({ ...connection, retryStrategy: null }).ping());
const idle = await startFleet(async (connection) => {
  const app = await NestFactory.createApplicationContext(RedisLockModule.forRoot({ connection }), { logger: false });
  await app.get(RedisLockService).withLock('first', () => undefined);
});
// Until each app has begun its checks.
await sleep(25_000);
const [ofSilent, ofIdle] = await Promise.all([silent, idle].map(measure));
const rows = [
  [`${apps} silent connections`, ...ofSilent.map(digits)],
  [`${apps} idle apps`, ...ofIdle.map(digits)],
];
console.log(table('lrr', ['Redis with', '% of a core', 'new connections per second'], rows));
await Promise.all([silent.stop(), idle.stop()]);
process.exit();
