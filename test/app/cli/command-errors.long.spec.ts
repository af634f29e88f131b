import { beforeEach, describe, expect, it } from '@jest/globals';
import { startFaultProxy } from '../../support/fault-proxy.js';
import { grant, LEAST_ACL, PASSWORD, urlFor } from '../../support/least-acl.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { run, runJson } from './run-command.js';

describe('errors', () => {
  let server: RedisServer;
  let env: object;
  const url = (): string => urlFor(server);

  beforeEach(async () => {
    server = await startRedis();
    env = { REDIS_URL: server.url };
  });

  it.each<[string, () => string[]]>([
    ['No server was specified', () => ['list']],
    ['Pass one of the commands', () => [url()]],
    ['Argument 2 is an unknown option', () => ['list', `--password=${PASSWORD}`]],
    ['Argument 2 is an unknown option', () => ['list', `-a${PASSWORD}`]],
    ['too many arguments', () => ['check', url()]],
    ['needs a key', () => ['inspect', '--url', url()]],
    ['--limit needs a number', () => ['list', '--limit', '0', '--url', url()]],
    ['--url needs a value', () => ['list', '--url', '--yes']],
    ['encodeURIComponent()', () => ['list', '--url', url().replace('@', '/x@')]],
    ['only the app itself', () => ['list', '--url', 'memory:']],
    ['2 servers were specified', () => ['list', '--url', url(), '--url', url()]],
    ['The quorum is a list of 1', () => ['list', '--quorum', '--url', url()]],
    ['name of the master', () => ['list', '--sentinel', url(), '--url', url()]],
    ['cannot be read (ENOENT)', () => ['list', '--tls-ca', url(), '--url', url()]],
  ])('wrong arguments say "%s", without the password', async (words, args) => {
    const { code, stdout, stderr } = await run(args());

    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toContain(words);
    expect(stderr).not.toContain(PASSWORD);
  });

  it('hides a password that the server repeats', async () => {
    await grant(server, LEAST_ACL.server);
    const proxy = await startFaultProxy(server.port);
    proxy.refuse(`WRONGPASS ${PASSWORD} is wrong`, 'eval');

    for (const command of ['list', 'check']) {
      const { stdout, stderr } = await run([command, '--url', urlFor(proxy)]);
      expect(stdout + stderr).toContain('*** is wrong');
    }
  });

  it('a server that hangs is an error, also in JSON', async () => {
    server.freeze();

    expect(await runJson(['list'], env)).toEqual({ code: 3, error: expect.stringContaining('Could not list locks') });
    server.resume();
  });

  it('--help needs no server', async () => {
    expect(await run(['--help'])).toMatchObject({ code: 0, stdout: expect.stringContaining('Exit codes') });
  });
});

it.each<[string[], number, RegExp]>([
  [['list', '--url', 'rediss://:secret@127.0.0.1:1?ssl_cert_reqs=none'], 2, /"ssl_cert_reqs".*--insecure/u],
  [['list', '--url', 'rediss://:secret@127.0.0.1:1?rejectUnauthorized=false'], 2, /"rejectUnauthorized".*--insecure/u],
  [['list', 'redis://:secret@127.0.0.1:1'], 2, /Got a URL where a key or key prefix is expected.*--url/u],
  [['-h'], 0, /^Usage:/u],
])('the CLI %j exits with %i, and prints no password', async (args, code, text) => {
  const result = await run(args);

  expect(result.code).toBe(code);
  expect(result.stdout + result.stderr).toMatch(text);
  expect(result.stdout + result.stderr).not.toContain('secret');
});
