import { copyFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compileFunction } from 'node:vm';
import { beforeAll, expect, it } from '@jest/globals';
import { transformSync } from '@swc/core';
import { Redis } from 'ioredis';
import { commandPath, resultOf, start, type Result } from '../app/cli/run-command.js';
import { makeCertificates } from '../support/certificates.js';
import { compileOnce } from '../support/run-compiled.js';
import { startStandIn, type Traits } from './managed-stand-ins.js';
import { readExample } from './readme-code.js';

interface Service extends Traits {
  readonly name: string;
  /** The heading in docs/managed-redis.md under which the configuration for this service appears. */
  readonly section: string;
}

/** Source: https://docs.aws.amazon.com/memorydb/latest/devguide/restrictedcommands.html, in part. */
const BLOCKED_BY_AWS = ['config', 'debug', 'migrate', 'replicaof', 'save', 'shutdown'];
/** Source: https://cloud.google.com/memorystore/docs/redis/product-constraints, in part. */
const BLOCKED_BY_GOOGLE = ['acl', 'client', 'cluster', 'command', 'config', 'debug', 'monitor', 'object'];

const AWS = { tls: 'public CA', login: 'user', blocked: BLOCKED_BY_AWS } as const;
const PUBLIC = { tls: 'public CA', login: 'password' } as const;
const OWN_CA = { section: 'One endpoint with its own CA', kind: 'one endpoint', tls: 'own CA' } as const;

const SERVICES: readonly Service[] = [
  { name: 'ElastiCache without cluster mode', section: 'One endpoint', kind: 'one endpoint', ...AWS },
  // Upstash has only database 0. Source: https://upstash.com/docs/redis/commands/connection/select
  {
    name: 'Upstash, and Azure with one endpoint',
    section: 'One endpoint',
    kind: 'one endpoint',
    ...PUBLIC,
    databases: 1,
  },
  { name: 'Redis Cloud and Memorystore', ...OWN_CA, login: 'password', blocked: BLOCKED_BY_GOOGLE },
  { name: 'Heroku', section: 'Heroku', kind: 'one endpoint', tls: 'self-signed', login: 'password' },
  { name: 'MemoryDB, and ElastiCache in cluster mode', section: 'A Cluster', kind: 'Cluster of names', ...AWS },
  {
    name: 'Memorystore in cluster mode',
    section: 'A Cluster with its own CA',
    kind: 'Cluster of addresses',
    tls: 'own CA',
    login: 'none',
  },
  { name: 'Azure with the OSS policy', section: 'Azure with the OSS policy', kind: 'Cluster of addresses', ...PUBLIC },
  {
    name: 'ElastiCache Serverless',
    section: 'ElastiCache Serverless',
    kind: 'serverless',
    ...AWS,
    eviction: 'volatile-lru',
  },
];

/** The code blocks of the page, each with the heading above it. */
const BLOCKS = readExample('docs/managed-redis.md')
  .split(/^## /mu)
  .flatMap((text) =>
    [...text.matchAll(/```(\w*)\n(.*?)\n```/gsu)].map(([, language = '', code = '']) => ({
      section: text.slice(0, text.indexOf('\n')),
      language,
      code,
    })),
  );

const codeOf = (section: string, language: string): string =>
  BLOCKS.find((block) => block.section === section && block.language === language)?.code ?? '';

/** The page's first section. Its code is shared by the configurations in all later sections. */
const INTRODUCTION = '# Managed Redis';

/** The setting of a section, with the shared code, as one JavaScript expression. */
function settingOf(section: string): string {
  const shared = transformSync(codeOf(INTRODUCTION, 'ts'), { jsc: { parser: { syntax: 'typescript' } } }).code;
  return `(() => { ${shared} return [${codeOf(section, 'ts')}][0]; })()`;
}

const environments = new Map<Service, Record<string, string>>();
let appFolder: string;
let programs: { readonly APPS: string; readonly COMMAND: string };

/** Runs a line in a shell, as an app or an operator of this service would. */
function runOn(service: Service, line: string): Promise<Result> {
  const env = {
    ...environments.get(service),
    ...programs,
    NODE: process.execPath,
    SETTING: settingOf(service.section),
  };
  return resultOf(start('sh', ['-c', `cd "$0" && exec ${line}`, appFolder], env));
}

beforeAll(async () => {
  const certificates = makeCertificates();
  appFolder = dirname(certificates.ca.cert);
  copyFileSync(certificates.ca.cert, join(appFolder, 'redis-ca.pem'));

  // A Cluster takes two seconds to come up, so everything starts at once.
  const [APPS, COMMAND] = await Promise.all([
    compileOnce('docs/programs/two-apps.ts'),
    commandPath(),
    ...SERVICES.map(async (service) => environments.set(service, await startStandIn(service, certificates))),
  ]);
  programs = { APPS, COMMAND };
});

it('has a stand-in for each code block of the page', () => {
  const tested = new Set(SERVICES.flatMap(({ section }) => [`${section}: ts`, `${section}: sh`]));
  tested.add(`${INTRODUCTION}: ts`);
  expect(BLOCKS.map(({ section, language }) => `${section}: ${language}`).sort()).toEqual([...tested].sort());
});

const VARIABLES = BLOCKS.filter(({ language }) => language === 'ts').flatMap(({ section, code }) =>
  [...code.matchAll(/REDIS_\w+/gu)].map(([variable]) => ({ section, variable })),
);

it.each(VARIABLES)('stops the start if $variable is missing or empty: $section', ({ section, variable }) => {
  // No module is started, because a faulty setting would connect to whatever listens on localhost.
  const scope = { Redis, readFileSync: () => 'a certificate', RedisLockModule: { forRoot: () => undefined } };
  const evaluate = compileFunction(settingOf(section), ['process', ...Object.keys(scope)]);

  for (const value of [undefined, '']) {
    const env = { REDIS_URL: 'rediss://redis.example', REDIS_HOST: 'redis.example', [variable]: value };
    expect(() => evaluate({ env }, ...Object.values(scope))).toThrow(`${variable} is not set`);
  }
});

it.each(SERVICES)('two apps share a lock, and check finds no fault but eviction: $name', async (service) => {
  const checkLine = codeOf(service.section, 'sh').replace('npx --no nestjs-redis-lock', '"$NODE" "$COMMAND" --json');
  const [apps, check] = await Promise.all([runOn(service, '"$NODE" "$APPS"'), runOn(service, checkLine)]);
  const { eviction } = service;

  expect(apps.code === 0 ? '' : `Exit code ${apps.code}: ${apps.stderr}`).toBe('');
  const warnings = eviction === undefined ? [] : [expect.stringContaining(eviction)];
  expect(JSON.parse(apps.stdout)).toEqual({ isExcluded: true, hasLargerToken: true, warnings });

  const { findings } = JSON.parse(check.stdout) as { findings: { check: string; level: string }[] };
  // On a busy machine, the round trip may get a warning.
  const faults = findings.filter((finding) => finding.level !== 'ok' && finding.check !== 'round trip');
  expect(faults).toMatchObject(eviction === undefined ? [] : [{ check: 'eviction', level: 'problem' }]);
  expect(check.code).toBe(eviction === undefined ? 0 : 1);
});
