// Runs an app that installs no Redis client under Yarn Plug'n'Play, where a package only finds its own dependencies.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import ts from 'typescript';
import { mustRun, npmInstall } from './run.mjs';

export const PLUG_N_PLAY = "Nest 12, ES modules, no client, Yarn with Plug'n'Play";

const PACKAGES = {
  '@nestjs/common': '12.9.0',
  '@nestjs/core': '12.9.0',
  '@nestjs/microservices': '12.9.0',
  '@nestjs/platform-express': '12.9.0',
  '@nestjs/platform-ws': '12.6.3',
  '@nestjs/websockets': '12.9.0',
  'reflect-metadata': '0.2.2',
  rxjs: '7.8.2',
  ws: '8.23.4',
};

const SETTINGS = `nodeLinker: pnp
pnpMode: strict
# Otherwise, packages would also find the dependencies of the app.
pnpFallbackMode: none
pnpEnableEsmLoader: true
enableImmutableInstalls: false
enableTelemetry: false
`;

export async function runWithPlugNPlay({ dir, tarball, env }) {
  const manager = join(dir, 'manager');
  const app = join(dir, 'app');
  for (const folder of [manager, app]) await mkdir(folder, { recursive: true });
  await writeFile(join(manager, 'package.json'), '{ "dependencies": { "@yarnpkg/cli-dist": "4.19.0" } }');
  await npmInstall(manager);

  const source = await readFile(join(import.meta.dirname, 'app', 'transports.ts'), 'utf8');
  const compilerOptions = {
    target: 'ES2022',
    module: 'ESNext',
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  };
  const manifest = { type: 'module', dependencies: { ...PACKAGES, 'nestjs-redis-lock': `file:${tarball}` } };
  await writeFile(
    join(app, 'transports.js'),
    ts.transpile(source, ts.convertCompilerOptionsFromJson(compilerOptions).options),
  );
  await writeFile(join(app, 'package.json'), JSON.stringify(manifest));
  await writeFile(join(app, '.yarnrc.yml'), SETTINGS);
  // Marks the folder as a project.
  await writeFile(join(app, 'yarn.lock'), '');

  // Yarn does not read npm's configuration, so pass it the registry that npm uses.
  const registry = (await mustRun('npm', ['config', 'get', 'registry'], { cwd: app })).stdout.trim();
  await mustRun(process.execPath, [join(manager, 'node_modules/@yarnpkg/cli-dist/bin/yarn.js'), 'install'], {
    cwd: app,
    env: {
      YARN_NPM_REGISTRY_SERVER: registry,
      YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname,
      YARN_GLOBAL_FOLDER: join(dir, 'store'),
    },
  });
  const loader = ['--no-warnings', '--require', './.pnp.cjs', '--experimental-loader', './.pnp.loader.mjs'];
  await mustRun(process.execPath, [...loader, 'transports.js'], { cwd: app, env });
}
