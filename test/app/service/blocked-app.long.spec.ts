import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import type { RedisLockModuleOptions } from 'nestjs-redis-lock';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { makeCertificates, tlsArgs } from '../../support/certificates.js';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';

const SEND_COMMAND = `
  const [url, ...command] = process.argv.slice(1);
  const redis = new (require('ioredis'))(url);
  redis.call(...command).then((reply) => console.log(JSON.stringify(reply))).finally(() => redis.disconnect());
`;

/** Blocks this process in its next callback, until another process has got the reply to this command. */
async function sendDuringStall({ url }: RedisServer, ...command: string[]): Promise<unknown> {
  await new Promise((resolve) => {
    process.nextTick(resolve);
  });
  const args = ['--input-type=commonjs', '--eval', SEND_COMMAND, url, ...command];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }));
}

async function start(connection: NonNullable<RedisLockModuleOptions['connection']>) {
  const { locks } = await startContext({ lock: { connection, keyPrefix: 'lock:' } });
  await locks.withLock('connected', () => undefined);

  const tryOnce = (key: string) => locks.withLock(key, { wait: 0 }, () => key);
  return { locks, tryOnce };
}

describe('while a later callback blocks the app', () => {
  it('Redis has already received the attempt of an otherwise idle process', async () => {
    const server = await startRedis();
    const { tryOnce } = await start(server.url);

    const call = tryOnce('a');

    expect(await sendDuringStall(server, 'EXISTS', 'lock:a')).toBe(1);
    await call;
  });

  it('another process can take a key whose attempt is still unsent, and that attempt then fails', async () => {
    const server = await startRedis();
    const { tryOnce } = await start(server.url);

    const calls = Promise.allSettled([tryOnce('a'), tryOnce('b')]);

    expect(await sendDuringStall(server, 'SET', 'lock:b', 'other', 'NX')).toBe('OK');
    expect(await calls).toMatchObject([{ value: 'a' }, { reason: { code: 'LOCK_NOT_ACQUIRED' } }]);
  });

  it('the callers of one process keep their order', async () => {
    const server = await startRedis();
    const { locks, tryOnce } = await start(server.url);
    const begun: string[] = [];

    const calls = [tryOnce('a'), locks.withLock('b', () => begun.push('before'))];
    await sendDuringStall(server, 'PING');
    await Promise.all([...calls, locks.withLock('b', () => begun.push('after'))]);

    expect(begun).toEqual(['before', 'after']);
  });

  it('Redis has already received a release that follows attempts', async () => {
    const server = await startRedis();
    const { locks, tryOnce } = await start(server.url);
    const lock = await locks.acquire('held');

    const calls = [tryOnce('a'), tryOnce('b'), lock.release()];

    expect(await sendDuringStall(server, 'EXISTS', 'lock:held')).toBe(0);
    await Promise.all(calls);
  });

  it('Redis has already received a release over TLS that follows an attempt of the previous turn', async () => {
    const certificates = makeCertificates();
    const port = await freePort();
    const server = await startRedis({ args: [...tlsArgs(port, certificates), '--tls-auth-clients', 'no'] });
    const tls = { ca: readFileSync(certificates.ca.cert, 'utf8') };
    const { locks, tryOnce } = await start({ host: '127.0.0.1', port, tls });
    const lock = await locks.acquire('held');
    // An app that holds a lock subscribes to wake-ups, and then renews its leases. Wait until that renewal is done.
    await eventually(() => locks.internals.engine.health.wakeUps === 'open');
    await locks.inspect('held');

    server.freeze();
    const calls: Promise<unknown>[] = [];
    for (const key of ['a', 'b']) {
      calls.push(tryOnce(key));
      await setImmediate();
    }
    server.resume();
    calls.push(lock.release());

    expect(await sendDuringStall(server, 'EXISTS', 'lock:held')).toBe(0);
    await Promise.all(calls);
  });

  it('Redis has already received a renewal that follows attempts', async () => {
    const server = await startRedis();
    const { locks, tryOnce } = await start(server.url);
    await using lock = await locks.acquire('held', { ttl: '1h' });

    const calls = [tryOnce('a'), tryOnce('b'), lock.extend('3h')];

    expect(await sendDuringStall(server, 'TTL', 'lock:held')).toBeGreaterThan(2 * 3_600);
    await Promise.all(calls);
  });

  it('Redis has already received the ticket of a caller that follows attempts', async () => {
    const server = await startRedis();
    const { locks, tryOnce } = await start(server.url);
    const ticket = await (await locks.acquire('held')).handOff('1h');
    const handedOff = await server.command('GET', 'lock:held');

    const calls = [tryOnce('a'), tryOnce('b'), locks.withLock('held', { ticket }, () => undefined)];

    expect(await sendDuringStall(server, 'GET', 'lock:held')).not.toBe(handedOff);
    await Promise.all(calls);
  });

  it('the servers of a quorum have already received all attempts', async () => {
    const servers = await Promise.all([startRedis(), startRedis(), startRedis()]);
    const { locks, tryOnce } = await start(servers.map(({ url }) => url));
    // A majority is enough for a lock, so the app may not be using this server yet. Wait until it does.
    const [server] = servers;
    await eventually(() => locks.withLock('used', async () => (await server.command('EXISTS', 'lock:used')) === 1));

    const calls = [tryOnce('a'), tryOnce('b')];

    expect(await sendDuringStall(server, 'EXISTS', 'lock:a', 'lock:b')).toBe(2);
    await Promise.all(calls);
  });
});
