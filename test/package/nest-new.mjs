// An app that `nest new` writes, changed as docs/getting-started.md says. The folder `nest-new` adds routes that depend
// on how other packages call a handler. Nest's packages get their latest versions, as they do in a user's new app.
import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import '../../tools/typescript/register.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { checkNeighbours, checkRoutes } from './remedies.mjs';
import { mustRun, npmInstall, run } from './run.mjs';

const { eventually } = await import('../support/eventually.ts');
const { startCollector } = await import('../support/telemetry-collector.ts');

export const NEST_NEW = 'nest new, with Observe';

/** The schematics are pinned too, because they contain the templates from which `nest new` generates the app. */
const CLI = { '@nestjs/cli': '12.1.0', '@nestjs/schematics': '12.1.0' };
const PACKAGES_OF_PAGE = ['@nestjs/config', '@nestjs/schedule'];
const PACKAGES_OF_ROUTES = [
  '@codegenie/serverless-express@5.0.0',
  '@orpc/contract@2.0.4',
  '@orpc/nest@2.0.4',
  '@orpc/openapi@2.0.4',
  '@orpc/server@2.0.4',
];
const PACKAGES_OF_REMEDIES = [
  '@keyv/redis@6.3.0',
  '@nestjs/cache-manager',
  '@nestjs/platform-node',
  '@types/express-session@1.19.0',
  'cache-manager@8.0.1',
  'class-transformer@0.5.1',
  'class-validator@0.15.1',
  'connect-redis@11.0.0',
  'express-session@1.19.0',
  'keyv@6.3.0',
  'redis@6.4.0',
];
const PACKAGES_OF_SPECS = ['@suites/unit@3.1.1', '@suites/di.nestjs@3.1.0', '@suites/doubles.vitest@3.1.0'];

const EXAMPLES = join(import.meta.dirname, '..', 'docs', 'examples');
const SAMPLE = join(import.meta.dirname, '..', '..', 'sample');

/** A variable of the shell would override the app's `.env`. */
const APP_ENV = { REDIS_URL: undefined, PORT: '0' };

const IMPORTS = `import { ConfigModule, ConfigService } from '@nestjs/config';
import { ScheduleModule } from '@nestjs/schedule';
import { RedisLockModule } from 'nestjs-redis-lock';
import { InvoiceController } from './invoice.controller.js';
import { OrderController } from './order.controller.js';
import { ProcedureController } from './procedure.controller.js';
import { Reminders } from './reminders.js';
import { ShopModule } from './shop.module.js';
`;
const MODULES = `
    RedisLockModule.forRootAsync({
      imports: [ConfigModule.forRoot()],
      inject: [ConfigService],
      useFactory: (config: ConfigService) => ({ connection: config.getOrThrow<string>('REDIS_URL') }),
    }),
    ScheduleModule.forRoot(),
    ShopModule,`;

/** Where `ProcedureController` puts `@WithLock()`, and the routes of two calls that must not overlap. */
const PROCEDURES = [
  ['above @Implement() of a procedure', ['above/pay', 'above/pay']],
  ['below @Implement() of a procedure', ['below/pay', 'below/pay']],
  ['above @Implement() of a nested router', ['above/router/refund', 'above/router/pay']],
  ['below @Implement() of a nested router', ['below/router/refund', 'below/router/pay']],
];

export async function checkNestNew(report, { dir, tarball, env }) {
  const check = (name, body) => report.check(`${NEST_NEW}: ${name}`, body);
  const collector = await startCollector();
  let app;
  try {
    const cwd = await check('is created, and installs the tarball', () =>
      createApp(dir, { tarball, redisUrl: env.REDIS_URL, collectorUrl: collector.url }),
    );
    if (!cwd) return;

    const inApp = { cwd, env: APP_ENV };
    await check('nest g resource: the compiler asks for async on a locked stub', () => addResource(cwd));
    if (!(await check('npm run build', () => mustRun('npm', ['run', 'build'], inApp)))) return;
    await check('npm test', () => mustRun('npm', ['test'], inApp));
    await check('npm run test:e2e', () => mustRun('npm', ['run', 'test:e2e'], inApp));
    await check('serverless-express: the lock is free when Lambda freezes, unless the handler still works', () =>
      mustRun(process.execPath, ['dist/lambda.js'], inApp),
    );

    const earlierBatches = collector.batches.length;
    app = startApp(cwd);
    const url = await check('starts', () => app.url());
    if (!url) return;

    // The example keeps its payments in files, which outlast this check.
    const newOrder = Date.now();
    await check('two concurrent payments charge once', () => payTwice(url, newOrder));
    await check('the job runs', () => app.printed(/sends the reminders/u));
    await check('the collector of Observe receives traces', async () => {
      await request('GET', url);
      const received = (text) => eventually(() => collector.batches.join().includes(text), HANG_TIMEOUT_MS);
      await received(`/orders/${newOrder}/payment`);
      // Observe only traces provider calls if the app still passes the `instrument` option to `NestFactory.create()`.
      await received('AppService');
    });
    await check('Observe records a tick as completed on a replica that skipped it', () =>
      withReplica(cwd, 'main', (second) => skipTick(app, second, () => collector.batches.slice(earlierBatches))),
    );
    await check('a locked route reads a #private member', async () =>
      assert.strictEqual(await request('GET', `${url}/invoices/7/currency`), 'EUR'),
    );

    let order = 100;
    for (const [place, routes] of PROCEDURES) {
      const name = `oRPC, @WithLock() ${place}: calls do not overlap`;
      await check(name, () => callTwice(url, routes, { order: order++, disconnects: false }));
      await check(`${name} after a disconnect`, () => callTwice(url, routes, { order: order++, disconnects: true }));
    }

    await withReplica(cwd, 'main', async (second) => {
      await checkRoutes(check, app, second);
      await checkNeighbours(check, app, second);
    });
    await withReplica(cwd, 'main-on-node', (second) =>
      checkRoutes((name, body) => check(`@nestjs/platform-node: ${name}`, body), app, second),
    );

    await app.stop();
    await check('runs the files of the README', () => pasteReadme(cwd, env.REDIS_URL));
    await check('builds a copy of the sample, and passes its specs', () => copySample(cwd, env.REDIS_URL));
  } finally {
    await app?.stop();
    collector.stop();
  }
}

/** Returns the folder of the app. Runs none of the app's code. */
async function createApp(dir, { tarball, redisUrl, collectorUrl }) {
  const cli = join(dir, 'cli');
  await mkdir(cli, { recursive: true });
  await writeFile(join(cli, 'package.json'), JSON.stringify({ dependencies: CLI }));
  await npmInstall(cli);

  // Observe is on by default. Install separately, because the CLI ignores a failed install. Skills are for AI agents.
  const flags = ['--no-interactive', '--package-manager=npm', '--skip-install', '--skip-skills'];
  await mustRun(join(cli, 'node_modules/.bin/nest'), ['new', 'shop', ...flags], { cwd: dir });
  const app = join(dir, 'shop');
  const src = join(app, 'src');
  await npmInstall(
    app,
    tarball,
    ...PACKAGES_OF_PAGE,
    ...PACKAGES_OF_ROUTES,
    ...PACKAGES_OF_REMEDIES,
    ...PACKAGES_OF_SPECS,
  );

  await writeFile(join(app, '.env'), `REDIS_URL=${redisUrl}\n`);
  await cp(join(import.meta.dirname, 'nest-new'), src, { recursive: true });
  for (const file of ['order.controller.ts', 'order.controller.spec.ts', 'created-with-new.spec.ts', 'reminders.ts'])
    await copyFile(join(EXAMPLES, file), join(src, file));

  // Remove the Jest imports, because the manual shows these specs without them.
  await edit(join(src, 'created-with-new.spec.ts'), { "import { beforeAll, expect, it } from '@jest/globals';\n": '' });
  await edit(join(src, 'order.controller.spec.ts'), { "import { expect, it } from '@jest/globals';\n": '' });
  await edit(join(src, 'app.module.ts'), {
    // Without an endpoint, Observe sends traces to its vendor. Set it in the module, which the e2e test also loads.
    'ObserveModule.forRoot({': `$& endpoint: '${collectorUrl}',`,
    'import { AppController }': `${IMPORTS}$&`,
    'imports: [': `$&${MODULES}`,
    'controllers: [': '$&InvoiceController, OrderController, ProcedureController, ',
    'providers: [': '$&Reminders, ',
  });
  return app;
}

/** Generates a resource, and locks one handler and two methods of its service as the manual says. */
async function addResource(cwd) {
  await mustRun('node_modules/.bin/nest', ['g', 'resource', 'accounts', '--type=rest', '--crud'], { cwd });
  const file = (name) => join(cwd, `src/accounts/accounts.${name}.ts`);
  const importsWithLock = { "from '@nestjs/common';": "$&\nimport { WithLock } from 'nestjs-redis-lock';" };

  await edit(file('controller'), { ...importsWithLock, "@Patch(':id')": "$& @WithLock('account:{0}')" });
  const { text } = await run('npm', ['run', 'build'], { cwd });

  await edit(file('controller'), {
    'Param,': '$& ParseIntPipe,',
    "findOne(@Param('id') id: string": "findOne(@Param('id', ParseIntPipe) id: number",
    "update(@Param('id') id: string": "async update(@Param('id', ParseIntPipe) id: number",
  });
  await edit(file('service'), {
    ...importsWithLock,
    'findOne(': "@WithLock('account:{0}', { wait: 0 }) async $&",
    'remove(id: number) {': "@WithLock('account:{0}') async $& console.log('removes account ' + id);",
  });
  for (const spec of ['controller.spec', 'service.spec'])
    await edit(file(spec), {
      "from '@nestjs/testing';": "$&\nimport { RedisLockTestingModule } from 'nestjs-redis-lock/testing';",
      'providers: [': 'imports: [RedisLockTestingModule.forRoot()], $&',
    });

  assert.match(text, /TS1270.*Add async/u);
}

/** Pastes the README's files next to the generated ones, runs the generated test, and pays one order on two processes. */
async function pasteReadme(cwd, redisUrl) {
  const readme = await readFile(join(SAMPLE, '../README.md'), 'utf8');
  for (const file of await readdir(join(cwd, 'src'))) {
    const isGenerated = ['app.controller.ts', 'app.service.ts'].includes(file);
    if (!isGenerated) await rm(join(cwd, 'src', file), { recursive: true });
  }
  for (const [, file, code] of readme.matchAll(/^\*\*(src\/\S+)\*\*$.*?```ts\n(.*?)```/gmsu))
    await writeFile(join(cwd, file), code.replace('redis://localhost:6379', redisUrl));
  await edit(join(cwd, 'src/main.ts'), { '?? 3000);': "$& console.log('listens on', await app.getUrl());" });
  for (const script of ['build', 'test:e2e']) await mustRun('npm', ['run', script], { cwd });

  await withReplica(cwd, 'main', (first) =>
    withReplica(cwd, 'main', async (second) => {
      const urls = await Promise.all([first.url(), second.url()]);
      const bodies = await Promise.all(urls.map((url) => request('POST', `${url}/orders/7/payment`)));
      const [one, other] = bodies.map((body) => Date.parse(JSON.parse(body).finishedAt));
      // Each payment takes a second, and a timer may fire a little early.
      assert.ok(Math.abs(one - other) > 900, `The payments overlapped: ${bodies.join(' ')}`);
    }),
  );
}

/** Follows "Start your own app from it" in sample/README.md. */
async function copySample(cwd, redisUrl) {
  await npmInstall(cwd, 'ioredis');
  for (const path of ['src', 'test/app.e2e-spec.ts']) await rm(join(cwd, path), { recursive: true });
  for (const folder of ['src', 'test']) await cp(join(SAMPLE, folder), join(cwd, folder), { recursive: true });

  for (const script of ['build', 'test', 'test:e2e'])
    await mustRun('npm', ['run', script], { cwd, env: { REDIS_URL: redisUrl } });
}

/** Replaces each key with its value, in which `$&` stands for the key. Throws unless the key occurs exactly once. */
async function edit(file, replacements) {
  let text = await readFile(file, 'utf8');
  for (const [before, after] of Object.entries(replacements)) {
    assert.ok(text.split(before).length === 2, `${file} must contain "${before}" once:\n${text}`);
    text = text.replace(before, after);
  }
  await writeFile(file, text);
}

function startApp(cwd, main = 'main') {
  const child = spawn(process.execPath, [`dist/${main}.js`], { cwd, env: { ...process.env, ...APP_ENV } });
  let output = '';
  let hasEnded = false;
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => (output += text));
  const ended = once(child, 'close').then(() => (hasEnded = true));
  return {
    /** Waits until the app prints a match, and returns it. */
    async printed(wanted) {
      await eventually(() => wanted.test(output) || hasEnded, HANG_TIMEOUT_MS).catch(() => undefined);
      return wanted.exec(output)?.[0] ?? assert.fail(`The app has not printed ${wanted}:\n${output}`);
    },
    url() {
      return this.printed(/(?<=^listens on )\S+(?=\n)/mu);
    },
    count: (text) => output.split(text).length - 1,
    stop() {
      child.kill('SIGKILL');
      return ended;
    },
  };
}

async function withReplica(cwd, main, use) {
  const replica = startApp(cwd, main);
  try {
    await use(replica);
  } finally {
    await replica.stop();
  }
}

/** Returns the body of the response, and throws if its status is not 2xx. */
async function request(method, url, signal = AbortSignal.timeout(HANG_TIMEOUT_MS)) {
  const response = await fetch(url, { method, signal });
  const body = await response.text();
  assert.ok(response.ok, `${method} ${url} answered ${response.status}: ${body}`);
  return body;
}

async function payTwice(url, order) {
  const pay = () => request('POST', `${url}/orders/${order}/payment`);
  const bodies = await Promise.all([pay(), pay()]);
  assert.deepStrictEqual(bodies.sort(), [`{"order":${order},"charged":false}`, `{"order":${order},"charged":true}`]);
}

/** Waits until Observe reports more completed ticks than real runs, so at least one of them was a skipped tick. */
async function skipTick(first, second, batches) {
  const completedTicks = () =>
    batches()
      .flatMap((batch) => JSON.parse(batch).jobs ?? [])
      .filter(({ n: name, s: status }) => name === 'Reminders.send' && status === 'completed').length;
  const runs = () => first.count('sends the reminders') + second.count('sends the reminders');
  await eventually(() => completedTicks() > runs(), HANG_TIMEOUT_MS);
}

/** Calls a second procedure for the order while the first one runs. */
async function callTwice(url, [firstRoute, secondRoute], { order, disconnects }) {
  const call = (route, signal) => request('POST', `${url}/${route}/${order}`, signal).catch((error) => error.message);
  const calls = async () => JSON.parse(await request('GET', `${url}/calls/${order}`));

  const firstClient = new AbortController();
  const first = call(firstRoute, disconnects ? firstClient.signal : undefined);
  await eventually(async () => (await calls()).started === 1, HANG_TIMEOUT_MS);
  if (disconnects) {
    firstClient.abort();
    await eventually(async () => (await calls()).disconnected === 1, HANG_TIMEOUT_MS);
  }

  const second = call(secondRoute);
  await eventually(async () => {
    const { started, waiting } = await calls();
    return waiting === 1 || started === 2;
  }, HANG_TIMEOUT_MS);
  await request('POST', `${url}/calls/${order}/finish`);

  assert.strictEqual(await second, '"done"');
  if (!disconnects) assert.strictEqual(await first, '"done"');
  assert.ok(!(await calls()).overlapped, 'The second procedure started while the first one was running.');
}
