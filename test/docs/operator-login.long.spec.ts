import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { RedisLockModule } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { cleanUp } from '../support/clean-up.js';
import { startHttpApp } from '../support/http-app.js';
import { leaveJobRecord } from '../support/job-records.js';
import { uniqueKey } from '../support/unique-key.js';
import { DashboardModule as ExemptDashboardModule, LoginModule } from './examples/global-guard.js';
import { DashboardModule, OperatorGuard } from './examples/operator-login.js';

function setVariables(variables: Readonly<Record<string, string>>): void {
  Object.assign(process.env, variables);
  cleanUp(() => {
    for (const name of Object.keys(variables)) Reflect.deleteProperty(process.env, name);
  });
}

it('docs/dashboard.md: the guard names the operator in the log', async () => {
  setVariables({ DASHBOARD_PASSWORD: 'hunter2' });
  const imports = [RedisLockDashboardModule.forRoot({ guards: [OperatorGuard], allowJobControl: true })];
  const app = await startHttpApp({ imports, lock: { keyPrefix: `${uniqueKey('app')}:` } });
  await leaveJobRecord(app.locks, 'export', { next: Date.now() });

  const headers = { authorization: `Basic ${btoa('operator:hunter2')}`, 'content-type': 'application/json' };
  await fetch(`${app.url}/locks/pause`, { method: 'POST', headers, body: JSON.stringify({ name: 'export', ms: 1 }) });
  expect(app.log.at('log')).toContainEqual(expect.stringMatching(/["']operator["']/u));
});

describe.each([
  { platform: 'Express', adapter: () => new ExpressAdapter() },
  { platform: 'Fastify', adapter: () => new FastifyAdapter() },
])('docs/dashboard.md: the guard with HTTP authentication, on $platform', ({ adapter }) => {
  /** Adds examples to an app that has its lock module, and returns a function that requests a path with a login. */
  async function start(...examples: Type[]): Promise<(path: string, login?: string) => Promise<Response>> {
    const imports = [RedisLockModule.forRoot({ connection: process.env.TEST_REDIS_URL }), ...examples];
    const app = await NestFactory.create({ module: class RootModule {}, imports }, adapter(), {
      logger: false,
      abortOnError: false,
    });
    cleanUp(() => app.close());
    await app.listen(0, '127.0.0.1');

    const address = await app.getUrl();
    return (path, login) =>
      fetch(address + path, { headers: login === undefined ? {} : { authorization: `Basic ${btoa(login)}` } });
  }

  it.each(['/locks', '/locks/data'])('asks for a login, and admits only the right one to %s', async (path) => {
    setVariables({ DASHBOARD_PASSWORD: 'hunter2' });
    const get = await start(DashboardModule);

    const anonymous = await get(path);
    expect([anonymous.status, anonymous.headers.get('www-authenticate')]).toEqual([401, 'Basic realm="Locks"']);
    expect((await get(path, 'operator:wrong')).status).toBe(401);
    expect((await get(path, 'operator:hunter2')).status).toBe(200);
  });

  it('admits nobody if the password is not set', async () => {
    const get = await start(DashboardModule);

    expect((await get('/locks', 'operator:undefined')).status).toBe(403);
    expect((await get('/locks', 'operator:')).status).toBe(403);
  });

  it('does not overrule a global guard', async () => {
    setVariables({ DASHBOARD_PASSWORD: 'hunter2' });
    const get = await start(LoginModule, DashboardModule);

    expect((await get('/locks', 'operator:hunter2')).status).toBe(403);
  });

  it.each(['/locks', '/locks/data'])(
    'still protects %s if a decorator exempts it from a global guard',
    async (path) => {
      setVariables({ DASHBOARD_PASSWORD: 'hunter2' });
      const get = await start(LoginModule, ExemptDashboardModule);

      expect((await get(path)).status).toBe(401);
      expect((await get(path, 'operator:hunter2')).status).toBe(200);
    },
  );
});
