import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import {
  getRedisLockToken,
  RedisLockModule,
  WithLock,
  type RedisLockModuleOptions,
  type RedisLockService,
} from 'nestjs-redis-lock';
import { register } from 'prom-client';
import { show } from '../../sample/recipes/prometheus/main.js';
import { MetricsModule } from '../../sample/recipes/prometheus/metrics.module.js';
import { freePort } from '../../tools/redis-server/free-port.js';
import { readExample, ROOT } from '../docs/readme-code.js';
import { eventually } from '../support/eventually.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { startRedis, type RedisServer } from '../support/redis-server.js';
import { untilWaiting } from '../support/until-waiting.js';
import { promtool, startPrometheus, type Query } from './prometheus-server.js';

const FOLDER = join(ROOT, 'docs/recipes/prometheus');
const read = (file: string): string => readFileSync(join(FOLDER, file), 'utf8');
/** The metrics and labels in a text. */
const namesIn = (text: string): string[] => [...new Set(text.match(/\bnestjs_redis_lock_\w+/gu))].sort();

interface Dashboard {
  readonly panels: readonly { readonly title: string; readonly targets: readonly { readonly expr: string }[] }[];
}
/** The dashboard's panels, with the queries that Grafana sends when all apps and all locks are selected. */
const panels = (JSON.parse(read('grafana-dashboard.json')) as Dashboard).panels.map(({ title, targets }) => ({
  title,
  queries: targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '1m').replaceAll(/\$\w+/gu, '.*')),
}));

@Injectable()
class Jobs {
  @WithLock('job', { wait: 0, onBusy: 'skip', reentry: 'wait' })
  async run(): Promise<void> {}
}

describe('prometheus', () => {
  it('OpenTelemetry and prom-client have the same metrics', async () => {
    const lines: string[] = [];
    await show(process.env.TEST_REDIS_URL ?? '', (line) => lines.push(line));
    const calls = 'nestjs_redis_lock_calls_total{nestjs_redis_lock_label="order:{0}",nestjs_redis_lock_outcome';
    const losses = 'nestjs_redis_lock_losses_total{nestjs_redis_lock_label="order:{0}",nestjs_redis_lock_reason';
    const counters = [`${calls}="held"} 2`, `${calls}="busy"} 1`, `${losses}="forced"} 1`];
    expect(lines).toEqual(['OpenTelemetry', 'prom-client'].flatMap((by) => counters.map((line) => `${by}: ${line}`)));
  });

  it('the alerts are valid, and each has a test', () => {
    expect(promtool('check', 'rules', '--lint-fatal', join(FOLDER, 'alerts.yaml'))).toContain('SUCCESS');
    for (const file of ['alerts.test.yaml', 'alerts-over-days.test.yaml']) {
      expect(promtool('test', 'rules', join(FOLDER, file))).toContain('SUCCESS');
    }
    const alerts = [...read('alerts.yaml').matchAll(/- alert: (\w+)/gu)].map(([, name]) => name);
    const fired = read('alerts.test.yaml').matchAll(/- alertname: (\w+)\n.*\n\s+exp_alerts:\n/gu);
    expect([...new Set([...fired].map(([, name]) => name))].sort()).toEqual(alerts.sort());
  });

  describe('after each kind of lock event has occurred', () => {
    let redis: RedisServer;
    let one: NestContext;
    let two: NestContext;
    let query: Query;
    let page: string;

    beforeAll(async () => {
      redis = await startRedis();
      const port = await freePort();
      const lock: RedisLockModuleOptions = { connection: redis.url, keyPrefix: 'lock:', quantum: { handOvers: 0 } };
      [one, two] = await Promise.all([
        startContext({ lock, imports: [MetricsModule.forRoot(port)], providers: [Jobs] }),
        startContext({ lock, imports: [RedisLockModule.forRoot({ name: 'stock', connection: 'memory:' })] }),
      ]);
      query = await startPrometheus(`127.0.0.1:${port}`);
      await passOn(one, two);
      await one.locks.withLock('job', { label: 'job' }, async () => {
        await one.app.get(Jobs).run();
        await one.locks.forceRelease('job');
      });
      await one.locks.runOnce('export', { due: new Date() }, () => undefined);
      await two.app.get<RedisLockService>(getRedisLockToken('stock')).withLock('item', () => undefined);
      await redis.stop('SIGKILL');
      page = await eventually(async () => {
        const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
        return text.includes('nestjs_redis_lock_outages_total') ? text : '';
      });
    });

    it('the documentation and the dashboard have all metrics of /metrics', () => {
      const inReadme = [...readExample('docs/monitoring.md').matchAll(/^\| `(nestjs_redis_lock\.[\w.]+)` \|/gmu)].map(
        ([, name = '']) => name.replaceAll('.', '_'),
      );
      expect(inReadme.length).toBeGreaterThan(5);
      const typed = [...page.matchAll(/^# TYPE (nestjs_\w+)/gmu)].map(([, name = '']) => name);
      expect(typed.map((name) => name.replace(/_total$/, '')).sort()).toEqual(inReadme.sort());
      const onDashboard = namesIn(read('grafana-dashboard.json')).map((name) => name.replace(/_(bucket|sum)$/, ''));
      expect(onDashboard).toEqual(expect.arrayContaining(typed));
    });

    it.each(['grafana-dashboard.json', 'alerts.yaml'])('%s only uses names that /metrics exposes', (file) => {
      const names = namesIn(read(file));
      expect(names.length).toBeGreaterThan(5);
      expect(namesIn(page)).toEqual(expect.arrayContaining(names));
    });

    it('prom-client has all metrics of the alerts', async () => {
      const metrics = namesIn(read('alerts.yaml')).filter((name) => /_(total|bucket|last_success)$/.test(name));
      const inPage = [...(await register.metrics()).matchAll(/^# TYPE (\w+)/gmu)].map(([, name]) => name);
      expect(inPage.sort()).toEqual(metrics.map((name) => name.replace(/_bucket$/, '')).sort());
    });

    it('both exporters give the time of the last success in the unit of time()', async () => {
      for (const text of [page, await register.metrics()]) {
        const [, seconds] =
          /^nestjs_redis_lock_job_last_success\{nestjs_redis_lock_label="export"\} (\S+)/mu.exec(text) ?? [];
        expect(Number(seconds)).toBeGreaterThan(performance.timeOrigin / 1_000);
        expect(Number(seconds)).toBeLessThanOrEqual(Date.now() / 1_000);
      }
    });

    it.each(panels)('the panel "$title" has data', async ({ queries }) => {
      expect(queries.length).toBeGreaterThan(0);
      for (const each of queries) await eventually(async () => (await query(each)).length > 0, HANG_TIMEOUT_MS);
    });
  });
});

/** Makes the first process pass a lock to the second one while one of its own callers is still waiting. */
async function passOn(one: NestContext, two: NestContext): Promise<void> {
  const first = await one.locks.acquire('hot', { label: 'hot' });
  const elsewhere = two.locks.acquire('hot', { label: 'hot', wait: Infinity });
  await eventually(async () => (await one.locks.inspect('hot'))?.waitingProcesses === 1);
  const neighbour = one.locks.acquire('hot', { label: 'hot' });
  await untilWaiting(one.locks, 'hot');
  await first.release();
  await (await elsewhere).release();
  await (await neighbour).release();
}
