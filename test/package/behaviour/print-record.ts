// npm run -s behaviour -- COMMIT: builds that commit, and prints its record. A folder with a build works too.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { build } from 'esbuild';
import { startRedisProcess } from '../../../tools/redis-server/redis-process.js';
import { prepare } from '../../chaos/torture/prepare.mjs';

const { library, remove } = prepare({ package: process.argv[2] });
const redis = await startRedisProcess();
try {
  // Put the program inside the built package, and ignore tsconfig's `paths`, so that it imports that build.
  const outfile = join(library, '../behaviour.mjs');
  const entryPoints = [join(import.meta.dirname, 'program/main.ts')];
  await build({ entryPoints, outfile, bundle: true, format: 'esm', packages: 'external', tsconfigRaw: {} });

  const env = { ...process.env, OWN_REDIS_URL: redis.url };
  process.exitCode = spawnSync(process.execPath, [outfile], { env, stdio: 'inherit' }).status ?? 1;
} finally {
  await redis.stop();
  remove();
}
