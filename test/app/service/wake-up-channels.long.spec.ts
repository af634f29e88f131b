import { beforeAll, describe, expect, it } from '@jest/globals';
import type { Connection } from 'nestjs-redis-lock';
import { eventually } from '../../support/eventually.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { startContext } from '../../support/nest-context.js';
import { startRedis } from '../../support/redis-server.js';
import { startServerlessCache, type ServerlessCache } from '../../support/serverless-cache.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { runJson } from '../cli/run-command.js';

const HASH_TAG = "'{lock}:'";

/** Starts an app, and returns what it reports about wake-ups once it has tried to subscribe. */
async function wakeUpsOfModule(connection: Connection, keyPrefix: string): Promise<object> {
  const { locks, log } = await startContext({ lock: { connection, keyPrefix } });
  const state = await locks.withLock('a', () =>
    eventually(() => /open$|refused/u.exec(locks.internals.engine.health.wakeUps)?.[0], HANG_TIMEOUT_MS),
  );
  return { state, warnings: log.at('warn') };
}

async function wakeUpsOfCheck(...flags: string[]): Promise<unknown> {
  const { findings } = await runJson(['check', ...flags]);
  return (findings as { readonly check: string }[]).find(({ check }) => check === 'wake-ups');
}

const REFUSED = {
  module: { state: 'refused', warnings: [expect.stringContaining(HASH_TAG)] },
  check: { level: 'warning', remedy: expect.stringContaining(HASH_TAG) },
};
const WORKING = { module: { state: 'open', warnings: [] }, check: { level: 'ok' } };

describe('where a script may only publish in the slot of its keys', () => {
  let cache: ServerlessCache;

  beforeAll(async () => {
    cache = await startServerlessCache(['channels have slots']);
  });

  /** Checks the wake-ups of a user who has only the permissions that the manual lists for these prefixes. */
  async function wakeUpsWith(clientPrefix: string, prefix: string): Promise<object> {
    const withPrefixes = (rule: string): string =>
      rule.replace(/^([~&])(.*)lock:/u, (_, sign: string, tag: string) => sign + clientPrefix + tag + prefix);
    // Without any prefix, the first pattern is `~*`, and Redis accepts no pattern after it.
    const rules = LEAST_ACL.cluster.map(withPrefixes).filter((rule) => rule !== '~{*}*');
    // The simulated cache runs CLUSTER KEYSLOT inside the user's scripts, so the user needs that permission.
    await grant(cache, [...rules, '+cluster|keyslot']);

    const options = { keyPrefix: clientPrefix, redisOptions: { username: 'locks', password: PASSWORD } };
    const flags = ['--cluster', '--url', urlFor(cache), `--prefix=${prefix}`, `--client-prefix=${clientPrefix}`];
    return {
      module: await wakeUpsOfModule({ ...cache.connection, options }, prefix),
      check: await wakeUpsOfCheck(...flags),
    };
  }

  it.each([
    ['', ''],
    ['', 'lock:'],
    ['app:', ''],
    ['app:', 'lock:'],
    ['', 'a{b:'],
    ['', 'a}b:'],
    ['', '}a{b:'],
    ['', '{}{a}:'],
  ])("the module and the check advise a hash tag for the prefixes '%s' and '%s'", async (clientPrefix, prefix) => {
    expect(await wakeUpsWith(clientPrefix, prefix)).toMatchObject(REFUSED);
  });

  it.each([
    ['', '{lock}:'],
    ['app:', '{lock}:'],
    ['{app}:', ''],
    ['{app}:', 'lock:'],
    ['', 'a}{b}{:'],
  ])("wake-ups work with the prefixes '%s' and '%s'", async (clientPrefix, prefix) => {
    expect(await wakeUpsWith(clientPrefix, prefix)).toMatchObject(WORKING);
  });
});

it('the module and the check advise a hash tag where one SUBSCRIBE may not span two slots', async () => {
  const proxy = await startFaultProxy((await startRedis()).port);
  proxy.refuse("CROSSSLOT Keys in request don't hash to the same slot", '*3\r\n$9\r\nsubscribe\r\n');

  const module = await wakeUpsOfModule(proxy.url, 'lock:');
  expect({ module, check: await wakeUpsOfCheck('--url', proxy.url) }).toMatchObject(REFUSED);
});
