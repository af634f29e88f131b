// Compares @WithLock() with other lock decorators for NestJS. `npm run bench:decorators -- --help` lists the options.
import { createRequire } from 'node:module';
import { readOptions } from '../../../test/support/options.mjs';
import { installedVersion, prepare, startServer } from '../prepare.mjs';
import { publish } from '../publish.mjs';
import { AppProcess } from './app-process.mjs';
import { CHECKS } from './checks.mjs';
import { CONTESTANTS } from './contestants/index.mjs';
import { APPS, SCENES } from './scenes.mjs';
import { toMarkdown } from './table.mjs';
import { keyOf } from './terms.mjs';

const options = readOptions({
  only: { takes: 'a,b', names: Object.keys(CONTESTANTS) },
  'no-build': { help: 'uses the package as it was built last' },
});
const { only: contestants = Object.keys(CONTESTANTS) } = options;
/** Metadata and dependency injection only work if there is one copy of these packages. */
const SHARED = ['@nestjs/common', '@nestjs/core', 'reflect-metadata', 'rxjs'];

prepare({ build: !options['no-build'], needsRivals: true });
const app = createRequire(import.meta.url);
for (const name of contestants)
  for (const shared of SHARED) {
    const own = createRequire(app.resolve(CONTESTANTS[name].package)).resolve(shared);
    if (own !== app.resolve(shared)) throw new Error(`${name} has its own copy of ${shared}: ${own}`);
  }

const failures = [];
let redisVersion;

/** Plays all scenes with one contestant on a new Redis. Resolves with the cell of each check. */
async function watch(name) {
  const library = CONTESTANTS[name].package;
  const redis = await startServer();
  redisVersion = redis.version;
  const apps = new Map();
  const tools = {
    redis,
    redisKey: (of) => `${CONTESTANTS[name].keyPrefix ?? ''}${keyOf(of)}`,
    async start(title) {
      if (!apps.has(title)) apps.set(title, new AppProcess(name, redis.url, APPS[title]));
      await apps.get(title).started;
      return apps.get(title);
    },
  };
  const seen = {};
  const play = async (scene) => {
    seen[scene] = await SCENES[scene](tools).catch((error) => {
      failures.push(`${library}, ${scene}: ${error.message}`);
    });
  };
  try {
    const { down: _down, ...others } = SCENES;
    await Promise.all(Object.keys(others).map(play));
    await play('down');
  } finally {
    await Promise.all([...apps.values()].map((each) => each.kill()));
    await redis.stop();
  }
  const cells = CHECKS.map((check) => {
    const cell = check.scenes.every((scene) => seen[scene]) ? check.cell(seen) : 'error';
    if (name === 'ours' && ![check.wanted, 'error'].includes(cell)) failures.push(`${library}, ${check.name}: ${cell}`);
    return [check.name, cell];
  });
  return Object.fromEntries(cells);
}

const cells = {};
for (const name of contestants) {
  console.error(CONTESTANTS[name].package);
  cells[CONTESTANTS[name].package] = await watch(name);
}
const versions = Object.fromEntries(
  [...Object.keys(cells), '@nestjs/core'].map((name) => [name, installedVersion(name)]),
);
publish({
  file: new URL('results.json', import.meta.url),
  results: { versions, redis: redisVersion, node: process.versions.node, cells },
  toMarkdown,
  isComplete: options.only === undefined,
  failures,
});
