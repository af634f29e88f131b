import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The two ways to a server: the one that the worker has, and the function that finds the program. */
const USES_REDIS = /TEST_REDIS_URL|provide-redis-server/u;
const RELATIVE_IMPORT = /(?<=(?:from |import |import\()')\.[^']+/gu;

/** Whether a spec, or a file that it imports directly or indirectly, uses a Redis server. */
export function needsRedis(spec) {
  // The loop also visits the files that are added while it runs.
  const files = new Set([spec]);
  for (const file of files) {
    const source = readFileSync(file, 'utf8');
    if (USES_REDIS.test(source)) return true;

    for (const specifier of source.match(RELATIVE_IMPORT) ?? []) {
      const path = join(dirname(file), specifier);
      const imported = [path.replace(/\.js$/u, '.ts'), path].find((each) => /\.\w+$/u.test(each) && existsSync(each));
      if (imported !== undefined) files.add(imported);
    }
  }
  return false;
}
