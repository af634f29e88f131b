// An app with the libraries of docs/other-libraries.md. Its programs run the code of that page, and the mistakes that
// the page warns of. It has Nest 11, because nestjs-trpc and ts-rest do not accept Nest 12.
import { copyFile, cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import '@swc-node/register/esm-register';
import { COMPILER_OPTIONS } from './apps.mjs';
import { mustRun, npmInstall } from './run.mjs';

const { cleanUpSince } = await import('../support/clean-up.ts');
const { startPostgres } = await import('../support/postgres.ts');

export const LIBRARIES = 'Nest 11, with other libraries';

const PROGRAMS = [
  ['transactions.js', 'typeorm-transactional'],
  ['transactions.js', '@nestjs-cls/transactional'],
  ['mikro-orm.js'],
  ['commander.js'],
  ['cache.js'],
  ['--import=./sentry-instrument.js', 'sentry.js'],
  ['procedures.js'],
  ['web-and-worker.js'],
];

export async function checkLibraries(report, { dir, tarball, env }) {
  const check = (name, body) => report.check(`${LIBRARIES}: ${name}`, body);
  if (!(await check('installs and compiles', () => build(dir, tarball)))) return;

  const stopPostgres = cleanUpSince();
  try {
    const POSTGRES_URL = await check('PostgreSQL starts', startPostgres);
    if (!POSTGRES_URL) return;

    const inApp = { cwd: join(dir, 'dist/package/libraries'), env: { ...env, POSTGRES_URL } };
    for (const program of PROGRAMS) await check(program.join(' '), () => mustRun(process.execPath, program, inApp));
  } finally {
    await stopPostgres();
  }
}

async function build(dir, tarball) {
  // Both folders keep their places, so that the programs find the shared helpers.
  for (const folder of ['package/libraries', 'support'])
    await cp(join(import.meta.dirname, '..', folder), join(dir, folder), { recursive: true });
  await copyFile(join(dir, 'package/libraries/package.json'), join(dir, 'package.json'));

  // `skipLibCheck` is needed because the declarations of several libraries import optional peers.
  const compilerOptions = { ...COMPILER_OPTIONS, module: 'NodeNext', allowJs: true, skipLibCheck: true };
  await writeFile(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['package/libraries'] }));
  await npmInstall(dir, '--strict-peer-deps', tarball);
  return mustRun(process.execPath, ['node_modules/typescript/bin/tsc'], { cwd: dir });
}
