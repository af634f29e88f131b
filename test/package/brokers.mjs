// Checks the table in docs/microservices.md against real brokers, with each major version of Nest.
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import '../../tools/typescript/register.js';
import { COMPILER_OPTIONS } from './apps.mjs';
import { mustRun, npmInstall } from './run.mjs';

const { requireRedisServer } = await import('../../tools/redis-server/provide-redis-server.ts');
const { cleanUpSince } = await import('../support/clean-up.ts');
const { startBrokers } = await import('./brokers/start-brokers.ts');

const ROOT = join(import.meta.dirname, '..', '..');
const FOLDER = 'test/package/brokers';

const { devDependencies } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'));

/** Without `version`, the packages have the versions of the root. */
const nest = (version) =>
  ['@nestjs/common', '@nestjs/core', '@nestjs/microservices', '@nestjs/platform-express'].map(
    (name) => `${name}@${version ?? devDependencies[name]}`,
  );

export const BROKER_APPS = [
  { name: 'Nest 10, on brokers', major: '10', packages: [...nest('10.4.22'), 'nats@2.29.3'] },
  // When one handler of an event fails, Nest 11.1.6 unsubscribes from the other handlers. 11.2.12 does not.
  { name: 'Nest 11, on brokers', major: '11', packages: [...nest('11.1.6'), 'nats@2.29.3'] },
  { name: 'Nest 12, on brokers', major: '12', packages: [...nest(), '@nats-io/transport-node@3.5.0'] },
];

export async function checkBrokers(report, apps, { dir, tarball, env }) {
  const stopBrokers = cleanUpSince();
  try {
    const addresses = await report.check('the brokers start', startBrokers);
    if (!addresses) return;

    for (const { name, major, packages } of apps) {
      const cwd = join(dir, major);
      if (!(await report.check(`${name}: installs and compiles`, () => build(cwd, [tarball, ...packages])))) continue;

      const program = ['--test-reporter=spec', `dist/${FOLDER}/cases.js`];
      const inApp = { cwd, env: { ...env, ...addresses, NEST_MAJOR: major, REDIS_SERVER_BIN: requireRedisServer() } };
      await report.check(`${name}: all cases`, () => mustRun(process.execPath, program, inApp));
    }
  } finally {
    await stopBrokers();
  }
}

async function build(dir, packages) {
  // Copy the folders to the same relative paths, so that the imports between them resolve.
  for (const folder of [FOLDER, 'test/support', 'tools/redis-server'])
    await cp(join(ROOT, folder), join(dir, folder), { recursive: true });
  await cp(join(dir, FOLDER, 'package.json'), join(dir, 'package.json'));

  const compilerOptions = { ...COMPILER_OPTIONS, module: 'NodeNext', allowJs: true, skipLibCheck: true };
  await writeFile(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: [FOLDER] }));
  await npmInstall(dir, '--strict-peer-deps', ...packages);
  return mustRun(process.execPath, ['node_modules/typescript/bin/tsc'], { cwd: dir });
}
