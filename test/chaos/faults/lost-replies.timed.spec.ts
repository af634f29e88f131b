import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { Script } from '../../../lib/locks/stores/connection/script.interface.js';
import { ACQUIRE } from '../../../lib/locks/stores/scripts/acquire.script.js';
import { FORCE_RELEASE } from '../../../lib/locks/stores/scripts/force-release.script.js';
import { RELEASE } from '../../../lib/locks/stores/scripts/release.script.js';
import { RENEW, RENEW_QUANTUM } from '../../../lib/locks/stores/scripts/renew.script.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy, type FaultProxy } from '../../support/fault-proxy.js';
import { startContext, type NestContext } from '../../support/nest-context.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { shaOf } from '../../support/sha-of.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { warmUp } from '../../support/warm-up.js';
import { rejection } from '../../support/watch.js';

const TTL = 60_000;

/** These tests lose the reply to a particular script. `single.faults.spec.ts` loses or duplicates any command. */
describe('a command whose reply was lost with its connection', () => {
  let server: RedisServer;
  let proxy: FaultProxy;
  /** This app connects through the proxy, and `two` connects directly. */
  let one: NestContext;
  let two: NestContext;

  const valueOf = (key = 'a'): Promise<unknown> => server.command('GET', `lock:${key}`);
  /** Breaks the connection after the script's next call, so that its reply is lost. Resolves when the call is sent. */
  const loseReply = (script: Script): Promise<void> => {
    const sha = shaOf(script);
    proxy.loseReplies(1, sha);
    return proxy.passed(sha);
  };

  beforeAll(async () => {
    server = await startRedis();
    proxy = await startFaultProxy(server.port);
    // These tests break connections, which fails commands at once. So `commandTimeout` can be very long.
    const lock = { keyPrefix: 'lock:', shutdownGrace: 0, commandTimeout: HANG_TIMEOUT_MS, quantum: { handOvers: 0 } };
    one = await startContext({ lock: { ...lock, connection: proxy.url } });
    two = await startContext({ lock: { ...lock, connection: server.url } });
    for (const { locks } of [one, two]) await warmUp(locks);
  });
  afterEach(async () => {
    proxy.loseReplies(0, '');
    await eventually(async () => (await valueOf()) === null || (await server.command('DEL', 'lock:a')));
    await eventually(() => one.locks.withLock('works', () => true));
  });

  it('a holder keeps its key for six ttls although every second renewal loses its reply, and no other caller gets it', async () => {
    const ttl = 1_200;
    const key = 'kept';
    let renewals = 0;
    const stopLosingReplies = proxy.onCommand(shaOf(RENEW), () => {
      renewals += 1;
      if (renewals % 2 === 0) proxy.loseReplies(1, shaOf(RENEW));
    });
    const lock = await one.locks.acquire(key, { ttl });
    try {
      const owner = await valueOf(key);
      const contender = two.locks.acquire(key, { wait: ttl * 6 }).then(
        () => 'a second holder',
        (error) => error.code as string,
      );
      const end = performance.now() + ttl * 6;
      while (performance.now() < end) {
        expect(await valueOf(key)).toBe(owner);
        await sleep(50);
      }
      const outcome = await contender;
      const released = await lock.release();
      expect([outcome, released]).toEqual(['LOCK_NOT_ACQUIRED', 'released']);
      expect(renewals).toBeGreaterThanOrEqual(6);
      expect(one.log.at('warn').filter((text) => text.includes(key))).toEqual([]);
    } finally {
      stopLosingReplies();
    }
  });

  it('a forceRelease() is not sent again, because that would take the lock from the next holder', async () => {
    // Loads the script first, so that the next call sends its hash, which the proxy looks for.
    await one.locks.forceRelease('a');
    await two.locks.acquire('a', { ttl: TTL });
    const passed = loseReply(FORCE_RELEASE);
    const forced = one.locks.forceRelease('a').catch((error) => error.code as string);
    await passed;
    expect(await forced).toBe('LOCK_BACKEND');
    expect(await valueOf()).toBeNull();
  });

  it('a release is sent again, and does not count as a loss', async () => {
    // Loads the release script first, so that the next call sends its hash, which the proxy looks for.
    await one.locks.withLock('a', () => undefined);
    const lock = await one.locks.acquire('a', { ttl: TTL });
    const passed = loseReply(RELEASE);
    expect(await lock.release()).toBe('released');
    await passed;
  });

  it('if the request for the next quantum is sent twice, the next caller gets the lock once', async () => {
    // Loads the quantum script first, so that the next call sends its hash, which the proxy looks for.
    await Promise.all([one.locks.withLock('a', () => undefined), one.locks.withLock('a', () => undefined)]);
    const holder = await one.locks.acquire('a', { ttl: TTL });
    const waiting = one.locks.acquire('a', { ttl: TTL, wait: 10_000, backendWait: Infinity });
    const passed = loseReply(RENEW_QUANTUM);
    await holder.release();
    const lock = await waiting;
    await passed;
    expect(lock.fencingToken).toBeGreaterThan(holder.fencingToken);
    expect(await two.locks.tryAcquire('a')).toBeNull();
    expect(await lock.release()).toBe('released');
    await eventually(async () => (await valueOf()) === null);
  });

  it.each<[string, (abort: AbortController) => unknown]>([
    ['cut off while it is sent, and aborted', (abort) => [proxy.cut(), abort.abort()]],
    [
      'executed, disconnected and aborted',
      (abort) => {
        const replies = new Checkpoint();
        proxy.loseReplies(1, shaOf(ACQUIRE));
        // The client connects again at once. It must not get the reply before the signal aborts.
        proxy.holdReplies(replies);
        void replies.arrived().finally(() => {
          abort.abort();
          replies.open();
        });
      },
    ],
  ])('an acquire that is %s leaves no key', async (what, act) => {
    // Each case needs a new key, because a key that has had waiters is acquired with a different command.
    const key = what.replaceAll(/[^a-z]+/gu, '-');
    const abort = new AbortController();
    const stop = proxy.onCommand(shaOf(ACQUIRE), () => {
      stop();
      act(abort);
    });
    const terms = { ttl: TTL, wait: 10_000, backendWait: Infinity, signal: abort.signal };
    expect(await rejection(one.locks.acquire(key, terms))).toMatchObject({ name: 'AbortError' });
    expect(await (await two.locks.acquire(key, { wait: 3_000 })).release()).toBe('released');
    // The key stays free, also after the client has sent everything.
    await eventually(() => one.locks.withLock('last', () => true));
    await eventually(async () => (await valueOf(key)) === null);
  });

  it.each<[string, Script, [string, ...string[]]]>([
    ['one key', ACQUIRE, ['late']],
    ['several keys', ACQUIRE, ['late-1', 'late-2']],
  ])('an acquire that arrives again after the release leaves no key: %s', async (_, script, keys) => {
    // Loads the script first, so that the next call sends its hash, which the proxy looks for.
    await one.locks.withLock(keys, () => undefined);
    let bytes = '';
    const stop = proxy.onCommand(shaOf(script), (command) => {
      stop();
      bytes = command;
      proxy.cut();
    });
    const lock = await one.locks.acquire(keys, { ttl: TTL, wait: 10_000, backendWait: Infinity });
    expect(await lock.release()).toBe('released');
    const socket = connect(server.port, '127.0.0.1');
    socket.write(bytes, 'latin1');
    await once(socket, 'data');
    socket.destroy();
    await eventually(async () => (await Promise.all(keys.map(valueOf))).every((value) => value === null), TTL / 4);
  });
});
