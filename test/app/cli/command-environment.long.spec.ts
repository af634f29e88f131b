// oxlint-disable no-template-curly-in-string -- the mistake that is tested
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { cleanUp } from '../../support/clean-up.js';
import { startRedis, type RedisServer } from '../../support/redis-server.js';
import { commandPath, resultOf, startLocks, type Result } from './run-command.js';

const HOST = '127.0.0.1';
const KEY = 'order:7';

/** The result of a command that has reached the server on which the app holds its lock. */
const FOUND = { code: 0, stdout: expect.stringContaining(KEY) };

let own: RedisServer;
let other: RedisServer;

beforeAll(async () => {
  [own, other] = await Promise.all([startRedis(), startRedis()]);
  await holdLock({ host: HOST, port: own.port });
});

async function holdLock(connection: { host: string; port: number; password?: string }): Promise<void> {
  const locks = await startLocks({ connection });
  await locks.acquire(KEY, { ttl: '1h' });
}

function makeFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'app-'));
  cleanUp(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function listIn(cwd: string, env: object, ...flags: string[]): Promise<Result> {
  return resultOf(spawn(process.execPath, [await commandPath(), 'list', ...flags], { cwd, env: { ...env } }));
}

function listBeside(envFile: string | Buffer, env: object = {}, ...flags: string[]): Promise<Result> {
  const folder = makeFolder();
  writeFileSync(join(folder, '.env'), envFile);
  return listIn(folder, env, ...flags);
}

const hostAndPort = ({ port }: RedisServer): string => `REDIS_HOST=${HOST}\nREDIS_PORT=${port}\n`;

describe('the file .env', () => {
  it.each<[string, () => string | Buffer]>([
    ['a later line after a line of spaces', () => `REDIS_URL=${other.url}\n  \nREDIS_URL=${own.url}\n`],
    ['a later line after a stray word', () => `REDIS_URL=${other.url}\nlocal\nREDIS_URL=${own.url}\n`],
    ['an indented comment', () => `REDIS_URL=${other.url}\n  # local\nREDIS_URL=${own.url}\n`],
    ['a comment with an @ right after the URL', () => `REDIS_URL=${own.url}#${other.url.replace('//', '//:a@')}\n`],
    ['a colon for the equals sign', () => `REDIS_URL: ${own.url}\n`],
    ['export, tabs and spaces', () => `\texport  REDIS_URL\t= ${own.url} \n`],
    ['carriage returns alone', () => `PORT=3000\rREDIS_URL=${own.url}\r`],
    ['a byte order mark', () => `\ufeffREDIS_URL="${own.url}" # the locks\r\nPORT=3000\r\n`],
    ['a host and a port', () => hostAndPort(own)],
    ['an empty URL and password', () => `REDIS_URL=\n${hostAndPort(own)}REDIS_PASSWORD=\n`],
  ])('leads to the server of the app if it has %s, and the CLI names that server', async (_, content) => {
    const result = await listBeside(content());

    expect(result).toMatchObject(FOUND);
    expect(result.stderr).toContain('.env');
    expect(result.stderr).toContain(`${HOST}:${own.port}`);
  });

  it('is not understood in UTF-16, as in the app, and the CLI says which encoding it needs', async () => {
    const file = Buffer.from(`\ufeffREDIS_URL=${other.url}\r\n`, 'utf16le');
    const hint = expect.stringMatching(/\.env.*UTF-8/u);

    expect(await listBeside(file)).toMatchObject({ code: 2, stderr: hint });
    expect(await listBeside(file, { REDIS_HOST: HOST, REDIS_PORT: own.port })).toMatchObject({
      ...FOUND,
      stderr: hint,
    });
  });

  it('leaves the standard output to the JSON, whatever the settings of dotenv', async () => {
    const { stdout } = await listBeside(hostAndPort(own), { DOTENV_CONFIG_DEBUG: 'true' }, '--json');

    expect(JSON.parse(stdout)).toMatchObject({ locks: [{ key: KEY }] });
  });

  it.each([
    `redis://:secret#secret@${HOST}:1`,
    `redis://:#secret@${HOST}:1`,
    `redis://default:secret#secret@${HOST}:1`,
    `redis://${HOST}:1 redis://:secret#secret@${HOST}:2`,
  ])('is an error that names the # and its encoding if a comment cuts off %s', async (url) => {
    const { code, stderr } = await listBeside(`REDIS_URL=${url}\n`);

    expect(code).toBe(2);
    expect(stderr).toMatch(/#.*%23/u);
    expect(stderr).not.toContain('secret');
  });

  it.each([
    '${CACHE_URL}',
    'redis://:secret@${REDIS_HOST}:1',
    'redis://:secret@$REDIS_HOST:1',
    'redis://:${REDIS_PASSWORD}@127.0.0.1:1',
    'redis://127.0.0.1:1/$DB',
  ])('is an error that names .env, and not the scheme, if %s is not expanded', async (url) => {
    const { stdout } = await listBeside(`REDIS_URL=${url}\n`, {}, '--json');

    expect(JSON.parse(stdout)).toEqual({ error: expect.stringMatching(/REDIS_URL.*\.env/u) });
    expect(stdout).not.toMatch(/redis:\/\/|secret/u);
  });

  it('is an error if it cannot be read, unless a URL makes it unnecessary', async () => {
    const folder = makeFolder();
    mkdirSync(join(folder, '.env'));

    const result = await listIn(folder, { REDIS_HOST: HOST, REDIS_PORT: other.port });

    expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('.env') });
    expect(await listIn(folder, { REDIS_URL: own.url })).toMatchObject(FOUND);
  });
});

describe('of several settings', () => {
  it('--url comes first, then the real REDIS_URL', async () => {
    const file = `REDIS_URL=${other.url}\n${hostAndPort(other)}`;
    const unannounced = { ...FOUND, stderr: '' };

    expect(await listBeside(file, { REDIS_URL: other.url }, '--url', own.url)).toMatchObject(unannounced);
    expect(await listBeside(file, { REDIS_URL: own.url })).toMatchObject(unannounced);
  });

  it('the URL of the file comes before an empty real one, and before a real host', async () => {
    const env = { REDIS_URL: '', REDIS_HOST: HOST, REDIS_PORT: other.port };

    expect(await listBeside(`REDIS_URL=${own.url}`, env)).toMatchObject(FOUND);
  });

  it('a URL makes the other variables irrelevant, even wrong ones', async () => {
    const env = { REDIS_URL: own.url, REDIS_HOST: '', REDIS_PORT: other.url, REDIS_PASSWORD: 'undefined' };

    expect(await listBeside('', env)).toMatchObject(FOUND);
  });

  it('each real variable comes before that of the file, even if it is empty', async () => {
    const result = await listBeside(hostAndPort(other), { REDIS_PORT: own.port });

    expect(result).toMatchObject(FOUND);
    expect(result.stderr).toContain('REDIS_HOST');
    expect(result.stderr).not.toContain('REDIS_PORT');
    expect(await listBeside(hostAndPort(own), { REDIS_PORT: '' })).toMatchObject({ code: 2 });
  });

  it('a port without a host names no server', async () => {
    expect(await listBeside(`REDIS_PORT=${own.port}`)).toMatchObject({ code: 2 });
  });
});

describe('REDIS_HOST, REDIS_PORT and REDIS_PASSWORD', () => {
  it('need no file, and may have the quotes and spaces that the module accepts', async () => {
    const env = { REDIS_HOST: `"${HOST}"\r`, REDIS_PORT: ` '${own.port}' ` };

    expect(await listIn(makeFolder(), env)).toMatchObject({ ...FOUND, stderr: '' });
  });

  // This address leads to the IPv4 loopback, on which the server listens.
  it.each([`::ffff:${HOST}`, `[::ffff:${HOST}]`])('may have the IPv6 host %s', async (host) => {
    const result = await listBeside(`REDIS_HOST=${host}\nREDIS_PORT=${own.port}`);

    expect(result).toMatchObject(FOUND);
    expect(result.stderr).toContain(`[::ffff:${HOST}]:${own.port}`);
  });

  it('pass a password unchanged, and no password is printed', async () => {
    const password = ' secret@:/?#%41$ü" ';
    const server = await startRedis();
    await server.command('CONFIG', 'SET', 'requirepass', password);
    await holdLock({ host: HOST, port: server.port, password });

    const results = [
      await listBeside(`${hostAndPort(server)}REDIS_PASSWORD='${password}'`),
      await listBeside(hostAndPort(server), { REDIS_PASSWORD: password }),
      await listBeside(`REDIS_URL=redis://:${encodeURIComponent(password)}@${HOST}:${server.port}`),
      await listBeside(`${hostAndPort(server)}REDIS_PASSWORD=another-secret`),
    ];

    expect(results).toMatchObject([FOUND, FOUND, FOUND, { code: 3 }]);
    expect(JSON.stringify(results)).not.toContain('secret');
  });
});

describe('the error for a wrong variable', () => {
  it.each([
    ['REDIS_HOST', ''],
    ['REDIS_HOST', `${HOST}:6380`],
    ['REDIS_HOST', `redis://${HOST}`],
    ['REDIS_HOST', '$CACHE_HOST'],
    ['REDIS_PORT', ''],
    ['REDIS_PORT', '637o'],
    ['REDIS_PORT', '65536'],
    ['REDIS_PORT', `tcp://${HOST}:6380`],
  ])('names %s and its value "%s"', async (name, value) => {
    const result = await listBeside(hostAndPort(own), { [name]: value }, '--json');

    expect(result.code).toBe(2);
    expect(JSON.parse(result.stdout)).toEqual({ error: expect.stringContaining(name) });
    expect(result.stderr).toContain(`"${value}"`);
  });

  it.each([
    ['REDIS_HOST', `user:secret@${HOST}`],
    ['REDIS_HOST', `${HOST}:6380,password=secret`],
    ['REDIS_PORT', '6380 -a secret'],
    ['REDIS_PASSWORD', 'secret\n'],
    ['REDIS_URL', `redis://:secret@${HOST}:65536`],
  ])('names %s, but not the password in %j', async (name, value) => {
    const result = await listBeside(hostAndPort(own), { [name]: value }, '--json');

    expect(result.code).toBe(2);
    expect(JSON.parse(result.stdout)).toEqual({ error: expect.stringContaining(name) });
    expect(result.stdout + result.stderr).not.toContain('secret');
  });
});
