import { expect, it } from '@jest/globals';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { makeCertificates, tlsArgs } from '../../support/certificates.js';
import { eventually } from '../../support/eventually.js';
import { startFakeSentinel } from '../../support/fake-sentinel.js';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { grant, LEAST_ACL, urlFor } from '../../support/least-acl.js';
import { startRedis } from '../../support/redis-server.js';
import { startServerlessCache } from '../../support/serverless-cache.js';
import { run } from './run-command.js';

/** The exit code, and a line for each finding that is not `ok`. */
async function check(url: string, ...flags: string[]): Promise<string> {
  const { code, stdout } = await run(['check', '--json', '--url', url, ...flags]);
  const { findings } = JSON.parse(stdout) as { findings: Record<'level' | 'check' | 'message' | 'remedy', string>[] };
  const lines = findings
    .filter(({ level }) => level !== 'ok')
    .map((each) => `${each.level} ${each.check}: ${each.message} ${each.remedy}`);
  return [`code ${String(code)}`, ...lines].join('\n');
}

it('the least ACL passes, with warnings about INFO and SCAN', async () => {
  const server = await startRedis();
  await grant(server, LEAST_ACL.server);

  expect(await check(urlFor(server))).toMatch(
    /^code 0\nwarning restarts: .*\+info.*\nwarning eviction: .*\+info.*\nwarning listing: .*\+scan.*$/u,
  );
});

it('recommends the permission to read epochs only to a user of the Sentinels who lacks it', async () => {
  const sentinel = await startFakeSentinel((await startRedis()).port);
  const checkSentinel = (): Promise<string> => check(`redis://127.0.0.1:${sentinel.port}`, '--sentinel', 'main');
  expect(await checkSentinel()).not.toContain('sentinels');

  sentinel.hideEpoch();
  expect(await checkSentinel()).toMatch(/^code 0\nwarning sentinels: .*Grant \+sentinel\|master/u);
});

it.each<[string, RegExp]>([
  ['-time -hset -zadd', /code 1\nproblem permissions: .*Grant \+time \+zadd \+hset to/u],
  ['-del', /code 1\nproblem permissions: .*Grant \+del to/u],
  ['-evalsha', /code 1\nproblem permissions: .*EVALSHA/u],
  ['resetkeys ~lock:*', /code 1\nproblem permissions: .*~\{\*\}lock:\*/u],
  ['-publish', /code 0\nwarning wake-ups: .*\+publish/u],
  ['resetchannels', /code 0\nwarning wake-ups: .*&lock:inbox:\*/u],
  ['resetpass >other', /code 1\nproblem connection: .*WRONGPASS.*Check the user/u],
])('finds the ACL rules %s, and leaves no key', async (rules, finding) => {
  const server = await startRedis();
  await grant(server, [...LEAST_ACL.server, ...rules.split(' ')]);

  expect(await check(urlFor(server))).toMatch(finding);
  expect(await server.command('KEYS', '*')).toEqual([]);
});

it.each<[string, RegExp]>([
  ['--maxmemory 100mb --maxmemory-policy volatile-lru', /code 1\nproblem eviction: .*volatile-lru.*noeviction/u],
  ['--maxmemory 1', /code 1\nproblem \S+: .*OOM.*raise maxmemory/u],
  ['--min-replicas-to-write 1', /code 1\nproblem \S+: .*NOREPLICAS.*min-replicas-to-write/u],
  ['--rename-command TIME A --rename-command PEXPIRETIME B', /code 1\nproblem scripts: Scripts may not call TIME/u],
  ['--rename-command EVAL RUN', /code 1\nproblem scripts: The server does not run the Lua scripts/u],
  ['--requirepass secret', /code 1\nproblem connection: .*NOAUTH.*Check the user/u],
])('finds a server with %s', async (args, finding) => {
  const [option, ...values] = args.split(' ');
  const isAtStart = option !== '--requirepass';
  const server = await startRedis({ args: isAtStart ? args.split(' ') : [] });
  if (!isAtStart) await server.command('CONFIG', 'SET', 'requirepass', ...values);

  expect(await check(server.url)).toMatch(finding);
});

it('a server that refuses TIME in scripts passes, and keeps no key', async () => {
  const cache = await startServerlessCache(['no TIME in scripts']);

  expect(await check(cache.url, '--cluster')).toBe('code 0');
  expect(await cache.command('KEYS', '*')).toEqual([]);
});

it.each(['yes', 'no'])('finds a replica with replica-read-only %s', async (isReadOnly) => {
  const master = await startRedis();
  const replica = await startRedis({ args: ['--replica-read-only', isReadOnly] });
  await replica.command('REPLICAOF', '127.0.0.1', master.port);

  expect(await check(replica.url)).toMatch(/^code 1\nproblem role: The server is a replica/u);
});

it('finds a single server that is given as a Cluster', async () => {
  expect(await check((await startRedis()).url, '--cluster')).toMatch(/^code 1\nproblem .*Leave out --cluster/u);
});

it('finds one server behind two addresses of a quorum', async () => {
  const [one, other] = [await startRedis(), await startRedis()];
  const { url } = await startFaultProxy(one.port);

  expect(await check(one.url, '--quorum', '--url', other.url, '--url', url)).toMatch(/problem role: .*same server/u);
});

it('finds an old version, a slow network, and wake-ups that get lost', async () => {
  const proxy = await startFaultProxy((await startRedis()).port);
  proxy.replyWith(['server', 'redis', 'version', '6.0.16'], 'HELLO');
  expect(await check(proxy.url)).toMatch(/^code 1\nproblem version: .*6\.0\.16.*6\.2 or later/u);

  proxy.replyWith(['subscribe', 'elsewhere', 1], 'subscribe');
  proxy.delay(40);
  expect(await check(proxy.url)).toMatch(/^code 0\nwarning round trip: .*\nwarning wake-ups: .*did not reach/u);
});

it('ends if the server hangs from the start', async () => {
  const server = await startRedis();
  server.freeze();

  expect(await check(server.url)).toMatch(/^code 1\nproblem connection: /u);
});

it('ends if each reply is in time, but all of them together take too long', async () => {
  const proxy = await startFaultProxy((await startRedis()).port);
  proxy.delay(500);

  expect(await check(proxy.url)).toMatch(/^code 1\n.*too slowly to be checked/su);
});

it('ends, and leaves no key, if the replies stop at the trial lock', async () => {
  const server = await startRedis();
  const proxy = await startFaultProxy(server.port);
  proxy.onCommand(`'NX'`, () => proxy.set('drop-replies'));

  expect(await check(proxy.url)).toMatch(/^code 1\nproblem locking: /u);
  await eventually(async () => (await server.command('DBSIZE')) === 0);
});

it('uses a private CA and a client certificate, and says which is missing', async () => {
  const certificates = makeCertificates();
  const port = await freePort();
  await startRedis({ args: tlsArgs(port, certificates) });
  const url = `rediss://127.0.0.1:${port}`;
  const ca = ['--tls-ca', certificates.ca.cert];
  const client = ['--tls-cert', certificates.client.cert, '--tls-key', certificates.client.key];

  expect(await check(url)).toMatch(/^code 1\nproblem connection: .*--tls-ca/u);
  expect(await check(url, ...ca)).toMatch(/^code 1\nproblem connection: .*--tls-cert/u);
  expect(await check(url, ...ca, ...client)).toBe('code 0');
});
