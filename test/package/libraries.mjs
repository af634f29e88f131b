// An app with the libraries of docs/other-libraries.md. Its programs run the code of that page, and the mistakes that
// the page warns of. It has Nest 11, because nestjs-trpc and ts-rest do not accept Nest 12. Their peer ranges also hold
// back zod and rxjs. The app has oRPC 1, because nest-new.mjs has oRPC 2. The TypeORM adapter of nestjs-cls only accepts
// nestjs-cls 6, so package.json overrides its peer ranges, and `OLDER_VERSIONS` has the versions that it asks for.
import { copyFile, cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import '../../tools/typescript/register.js';
import { COMPILER_OPTIONS } from './apps.mjs';
import { mustRun, npmInstall } from './run.mjs';

const { cleanUpSince } = await import('../support/clean-up.ts');
const { startMariaDb } = await import('../support/mariadb.ts');
const { startMongoDb } = await import('../support/mongodb.ts');
const { startPostgres } = await import('../support/postgres.ts');

export const LIBRARIES = 'Nest 11, with other libraries';

/** No telemetry, no update check, and no download of the schema engine, which only migrations use. */
const PRISMA_OFFLINE = {
  CHECKPOINT_DISABLE: '1',
  DO_NOT_TRACK: '1',
  PRISMA_HIDE_UPDATE_MESSAGE: '1',
  PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
};

const inTransactionsOf = (...databases) => databases.map((name) => ['callers-in-transactions.js', name]);

/** These programs run again with `OLDER_VERSIONS`. */
const REPEATED_PROGRAMS = [
  ['transactions.js', 'typeorm-transactional'],
  ['transactions.js', '@nestjs-cls/transactional'],
  ...inTransactionsOf('typeorm', 'typeorm-runner', 'typeorm-unit-of-work', 'typeorm-mariadb', 'typeorm-runner-mariadb'),
  ...inTransactionsOf('typeorm-transactional', 'nestjs-cls-typeorm'),
  ...inTransactionsOf('mongoose', 'mongoose-session', 'mikro-orm', 'mikro-orm-fork'),
  ...inTransactionsOf('nestjs-cls-prisma', 'nestjs-cls-other', 'prisma-8'),
  ['mikro-orm.js'],
  ['cache.js'],
  ['cache-clear.js'],
];
const PRISMA_8 = ['family-sql', 'framework', 'postgres', 'target-postgres', 'toolchain'].map(
  (name) => `@prisma/orm-${name}`,
);
/** TypeORM 0.3 does not accept the MongoDB driver of Mongoose 9. */
const OLDER_VERSIONS = [
  'typeorm@0.3.31',
  'mongoose@8.24.16',
  '@mikro-orm/core@6.6.17',
  '@mikro-orm/nestjs@6.1.2',
  '@mikro-orm/postgresql@6.6.17',
  'nestjs-cls@6.3.1',
  '@nestjs-cls/transactional@3.3.0',
  '@nestjs-cls/transactional-adapter-typeorm@1.4.1',
  'cache-manager@7.2.12',
  'keyv@5.6.0',
  '@keyv/redis@5.1.6',
  ...PRISMA_8.map((name) => `${name}@8.0.1`),
];

const PROGRAMS = [
  ...REPEATED_PROGRAMS,
  ...inTransactionsOf('prisma', 'prisma-extended', 'prisma-mariadb'),
  ...inTransactionsOf(
    'drizzle',
    'drizzle-postgres-js',
    'drizzle-mariadb',
    'kysely',
    'kysely-by-hand',
    'kysely-and-pool',
  ),
  ...inTransactionsOf('knex', 'knex-by-hand', 'sequelize', 'sequelize-by-hand', 'pg'),
  ['commander.js'],
  ['--import=./sentry-instrument.js', 'sentry.js'],
  ['procedures.js'],
  ['web-and-worker.js'],
];

export async function checkLibraries(report, { dir, tarball, env }) {
  const check = (name, body) => report.check(`${LIBRARIES}: ${name}`, body);
  if (!(await check('installs and compiles', () => build(dir, tarball)))) return;

  const stopServers = cleanUpSince();
  try {
    const POSTGRES_URL = await check('PostgreSQL starts', startPostgres);
    const MONGODB_URL = await check('MongoDB starts', startMongoDb);
    const MARIADB_URL = await check('MariaDB starts', startMariaDb);
    if (!POSTGRES_URL || !MONGODB_URL || !MARIADB_URL) return;

    const servers = { POSTGRES_URL, MONGODB_URL, MARIADB_URL };
    const inApp = { cwd: join(dir, 'dist/package/libraries'), env: { ...env, ...servers, ...PRISMA_OFFLINE } };
    const run = (program, ...notes) =>
      check([program.join(' '), ...notes].join(', '), () => mustRun(process.execPath, program, inApp));
    for (const program of PROGRAMS) await run(program);

    if (!(await check(`installs ${OLDER_VERSIONS.join(', ')}`, () => installOlderVersions(dir)))) return;
    for (const program of REPEATED_PROGRAMS) await run(program, 'older version');
  } finally {
    await stopServers();
  }
}

async function installOlderVersions(dir) {
  // These packages require each other's version, so npm cannot replace them one by one.
  const mikroOrm = ['core', 'decorators', 'nestjs', 'postgresql'].map((name) => `@mikro-orm/${name}`);
  const cls = ['nestjs-cls', '@nestjs-cls/transactional', '@nestjs-cls/transactional-adapter-typeorm'];
  const keyv = ['keyv', '@keyv/redis'];
  await mustRun('npm', ['pkg', 'delete', 'overrides'], { cwd: dir });
  await mustRun('npm', ['uninstall', '--ignore-scripts', ...mikroOrm, ...cls, ...keyv, ...PRISMA_8], { cwd: dir });
  return npmInstall(dir, '--strict-peer-deps', '--ignore-scripts', ...OLDER_VERSIONS);
}

async function generatePrismaClient(dir, provider) {
  const cwd = join(dir, 'prisma', provider);
  await mkdir(cwd, { recursive: true });
  const schema = [
    'generator client {\n provider = "prisma-client-js"\n output = "./client"\n}',
    `datasource db {\n provider = "${provider}"\n}`,
    'model wallet {\n id Int @id\n balance Int\n}',
  ];
  await writeFile(join(cwd, 'schema.prisma'), schema.join('\n'));
  const command = [
    join(dir, 'node_modules/prisma/build/index.js'),
    'generate',
    '--no-hints',
    '--schema',
    'schema.prisma',
  ];
  await mustRun(process.execPath, command, { cwd, env: PRISMA_OFFLINE });
}

async function build(dir, tarball) {
  // Both folders keep their places, so that the programs find the shared helpers.
  for (const folder of ['package/libraries', 'support'])
    await cp(join(import.meta.dirname, '..', folder), join(dir, folder), { recursive: true });
  await copyFile(join(dir, 'package/libraries/package.json'), join(dir, 'package.json'));

  // `skipLibCheck` is needed because the declarations of several libraries import optional peers.
  const compilerOptions = {
    ...COMPILER_OPTIONS,
    lib: ['ES2024'],
    module: 'NodeNext',
    allowJs: true,
    skipLibCheck: true,
  };
  await writeFile(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['package/libraries'] }));
  // Prisma's install script would download its schema engine.
  await npmInstall(dir, '--strict-peer-deps', '--ignore-scripts', tarball);
  for (const provider of ['postgresql', 'mysql']) await generatePrismaClient(dir, provider);
  return mustRun(process.execPath, ['node_modules/typescript/bin/tsc'], { cwd: dir });
}
