// Shell scripts mock the package managers, so that downloads can fail, hang and overlap. check.mjs uses the real ones.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { howToInstallRedis } from '../../tools/redis-server/install-redis.js';
import { provideRedisServer, type ProvidedServer } from '../../tools/redis-server/provide-redis-server.js';
import { ServerCache } from '../../tools/redis-server/server-cache.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { runProgram, type RunningProgram } from '../support/run-program.js';

let home: string;
let bin: string;
let cache: string;
let downloaded: string;
let lines: string[];

beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), 'a home-'));
  cleanUp(() => rmSync(folder, { recursive: true, force: true }));
  home = folder;
  bin = join(home, 'bin');
  cache = join(home, 'cache');
  downloaded = join(cache, 'conda-forge/bin/valkey-server');
  lines = [];
  mkdirSync(bin);
});

function addProgram(name: string, script: string): string {
  const path = join(bin, name);
  writeFileSync(path, `#!/bin/sh\nPATH='${process.env.PATH}'\n${script}\n`, { mode: 0o755 });
  return path;
}

const addServer = (name: string, version = '7.2.0'): string => addProgram(name, `echo 'Redis server v=${version}'`);

/** Adds a mock conda, which logs its arguments, writes into `$HOME`, unpacks a server, and then runs `atTheEnd`. */
function addConda(name: string, { version = '9.0.0', atTheEnd = '' } = {}): void {
  const server = addServer('packaged', version);
  addProgram(
    name,
    `echo "$@" >> '${home}/calls'; touch "$HOME/.conda"
    while [ "$1" != --prefix ]; do shift; done
    mkdir -p "$2/bin"; cp '${server}' "$2/bin/valkey-server"
    ${atTheEnd}`,
  );
}

const calls = (): string[] =>
  existsSync(join(home, 'calls')) ? readFileSync(join(home, 'calls'), 'utf8').trim().split('\n') : [];

const provide = (env: NodeJS.ProcessEnv = {}): ProvidedServer =>
  provideRedisServer({
    env: { PATH: bin, HOME: home, ...env },
    cache: new ServerCache(cache),
    log: (line) => lines.push(line),
  });

const provideInProcess = (): RunningProgram =>
  runProgram('tools/provide-server.ts', { PATH: bin, HOME: home, REDIS_SERVER_BIN: '' }, cache);

describe('a server on the machine', () => {
  it('is the one of REDIS_SERVER_BIN, or else the one on the PATH', () => {
    addConda('micromamba');
    const named = addServer('named');
    const onPath = addServer('valkey-server');
    expect(provide({ REDIS_SERVER_BIN: named })).toEqual({ binary: named });
    expect(provide()).toEqual({ binary: onPath });
    expect(existsSync(cache)).toBe(false);
  });

  it('does not replace a wrong REDIS_SERVER_BIN', () => {
    addServer('redis-server');
    expect(provide({ REDIS_SERVER_BIN: '/nowhere' })).toEqual({ problem: expect.stringContaining('is "/nowhere"') });
  });

  it('is passed over if it is older than Redis 6.2', () => {
    addConda('micromamba');
    addServer('redis-server', '6.0.16');
    expect(provide()).toEqual({ binary: downloaded });
    expect(lines[0]).toContain('It is Redis 6.0');

    const supported = addServer('redis-server', '6.2.0');
    expect(provide()).toEqual({ binary: supported });
  });
});

describe('a download', () => {
  it.each(['micromamba', 'mamba', 'conda'])('with %s uses conda-forge alone, and happens once', (tool) => {
    addConda(tool);
    expect([provide(), provide()]).toEqual([{ binary: downloaded }, { binary: downloaded }]);
    expect(calls()).toEqual([expect.stringContaining('--override-channels --channel conda-forge valkey-server')]);
    expect(lines).toEqual([expect.stringContaining(`conda-forge's package valkey-server into ${cache}`)]);
    expect(readdirSync(home).sort()).toEqual(['bin', 'cache', 'calls']);
    expect(readdirSync(cache)).toEqual(['conda-forge']);
  });

  it('tries apt first, and says why it failed, without the password of a mirror', () => {
    addProgram('apt-get', 'echo "E: Failed to fetch http://me:secret@mirror/debian" >&2; exit 100');
    addConda('micromamba');
    expect(provide()).toEqual({ binary: downloaded });
    expect(lines).toEqual([
      expect.stringContaining("the distribution's package"),
      expect.stringContaining('Failed to fetch http://mirror/debian'),
      expect.stringContaining('conda-forge'),
    ]);
  });

  it.each([
    ['fails', { atTheEnd: 'exit 1' }, howToInstallRedis()],
    ['brings a program that does not run', { atTheEnd: 'chmod -x "$2/bin/valkey-server"' }, howToInstallRedis()],
    ['brings an old server', { version: '6.0.16' }, 'older than 6.2'],
  ])('that %s leaves nothing in the cache', (_, options, remedy) => {
    addConda('micromamba', options);
    expect(provide()).toEqual({ problem: expect.stringContaining(remedy) });
    expect(readdirSync(cache)).toEqual([]);
  });

  it('replaces a server in the cache that no longer runs', () => {
    addConda('micromamba');
    provide();
    writeFileSync(downloaded, '#!/bin/sh\nexit 127\n');
    expect(provide()).toEqual({ binary: downloaded });
    expect(readFileSync(downloaded, 'utf8')).toContain('v=9.0.0');
  });

  it('that was killed is not used, and the next one removes it', async () => {
    addConda('micromamba', { atTheEnd: 'kill -9 $PPID' });
    expect(await provideInProcess().exited).toMatchObject({ signal: 'SIGKILL' });
    expect(readdirSync(cache)).toEqual([expect.stringMatching(/^partial-/)]);

    addConda('micromamba');
    expect(provide()).toEqual({ binary: downloaded });
    expect(calls()).toHaveLength(2);
    expect(readdirSync(cache)).toEqual(['conda-forge']);
  });

  it('that finishes after that of another process keeps the server that is already in the cache', async () => {
    const gate = join(home, 'gate');
    writeFileSync(gate, '');
    addConda('mamba', { atTheEnd: `touch '${home}/waits'; while [ -e '${gate}' ]; do sleep 0.05; done` });
    const slow = provideInProcess();
    await eventually(() => existsSync(join(home, 'waits')), HANG_TIMEOUT_MS);

    addConda('micromamba', { version: '9.1.0' });
    expect(provide()).toEqual({ binary: downloaded });
    expect(readdirSync(cache)).toHaveLength(2);

    rmSync(gate);
    expect(await slow.printed(/Server: .*/)).toBe(`Server: ${downloaded}`);
    expect(readFileSync(downloaded, 'utf8')).toContain('v=9.1.0');
    expect(readdirSync(cache)).toEqual(['conda-forge']);
  });
});

it.each<[NodeJS.Platform, string, string]>([
  ['darwin', '', 'brew install redis'],
  ['win32', '', 'wsl --install'],
  ['linux', 'ID=debian', 'sudo apt-get install redis-server'],
  ['linux', 'VERSION_ID="22"\nID=linuxmint\nID_LIKE="ubuntu debian"', 'sudo apt-get install redis-server'],
  ['linux', 'ID="rocky"\nID_LIKE="rhel centos fedora"', 'sudo dnf install valkey'],
  ['linux', 'ID=nixos', 'REDIS_SERVER_BIN'],
])('the advice for %s with %j is %s', (platform, osRelease, command) => {
  expect(howToInstallRedis(platform, osRelease).split('\n').at(-1)).toContain(command);
});
