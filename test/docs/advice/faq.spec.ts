// Follows the answers in docs/faq.md whose code no other page shows.
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, jest } from '@jest/globals';
import {
  BadRequestException,
  Controller,
  Get,
  Logger,
  Post,
  UseGuards,
  type CanActivate,
  type LogLevel,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { LockTestControl, RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../../support/clean-up.js';
import { RootModule } from '../../support/root-module.js';
import { AppModule } from '../examples/by-url.module.js';
import { readExample } from '../readme-code.js';

const page = readExample('docs/faq.md');
const LOCAL_URL = /`REDIS_URL=(.+?)`/u.exec(page)![1]!;
const QUIET_LEVELS = /logger: \[(.+?)\]/u.exec(page)![1]!.match(/\w+/gu) as LogLevel[];
const KEY = 'monthly-report';

@Controller()
class ReportController {
  @Get()
  @WithLock(KEY, { wait: 0 })
  async read() {
    return 'the report';
  }
}

const logIn: CanActivate = {
  canActivate(context) {
    context.switchToHttp().getRequest<{ user?: object }>().user = { id: 7 };
    return true;
  },
};

@Controller()
@UseGuards(logIn)
class CheckoutController {
  work = async (): Promise<unknown> => undefined;

  @Post('form')
  @WithLock('checkout:{user.id}', { wait: 0 })
  async form() {
    await this.work();
  }

  @Post('held-form')
  @WithLock('checkout:{user.id}', { wait: 0, minHold: '5s' })
  async heldForm() {
    await this.work();
  }
}

async function startShop() {
  const root = { module: RootModule, imports: [RedisLockTestingModule.forRoot()], controllers: [CheckoutController] };
  const app = await NestFactory.create(root, { logger: false });
  cleanUp(() => app.close());
  await app.listen(0, '127.0.0.1');

  const url = await app.getUrl();
  const submit = async (path: string) => (await fetch(`${url}/${path}`, { method: 'POST' })).status;
  return { app, submit };
}

/** Starts the app of docs/getting-started.md with the FAQ's setting for development. */
async function startLocalApp(logger: LogLevel[] | false) {
  process.env.REDIS_URL = LOCAL_URL;
  const app = await NestFactory.create({ module: AppModule, controllers: [ReportController] }, { logger });
  cleanUp(() => {
    Logger.overrideLogger(false);
    return app.close();
  });
  await app.listen(0, '127.0.0.1');

  const url = await app.getUrl();
  return { locks: app.get(RedisLockService), requestStatus: async () => (await fetch(url)).status };
}

/** Collects what Nest's own logger prints. */
function captureOutput(): readonly string[] {
  const lines: string[] = [];
  const write = jest.spyOn(process.stdout, 'write').mockImplementation((line) => lines.push(String(line)) > 0);
  cleanUp(() => write.mockRestore());
  return lines;
}

it('the setting for development keeps the callers in one process apart', async () => {
  const { locks, requestStatus } = await startLocalApp(false);

  expect(await locks.withLock(KEY, requestStatus)).toBe(409);
  expect(await requestStatus()).toBe(200);
});

it.each<{ levels: LogLevel[]; logsRefusal: boolean }>([
  { levels: [...QUIET_LEVELS, 'debug'], logsRefusal: true },
  { levels: QUIET_LEVELS, logsRefusal: false },
])('with the log levels $levels, a 409 is logged: $logsRefusal', async ({ levels, logsRefusal }) => {
  const lines = captureOutput();
  const { locks, requestStatus } = await startLocalApp(levels);

  await locks.withLock(KEY, requestStatus);

  expect(lines.some((line) => line.includes(KEY))).toBe(logsRefusal);
  // Locks in memory cause a warning at startup.
  expect(lines).toContainEqual(expect.stringMatching(/WARN.*RedisLock/u));
});

describe('a form that is submitted twice', () => {
  it('gets a 409 while the first submission is running, and runs again later', async () => {
    const { app, submit } = await startShop();
    const statuses: number[] = [];
    app.get(CheckoutController).work = async () => statuses.length === 0 && statuses.push(await submit('form'));

    statuses.push(await submit('form'));
    statuses.push(await submit('form'));

    expect(statuses).toEqual([409, 201, 201]);
  });

  it('with minHold, gets a 409 even after the first submission has failed', async () => {
    const { app, submit } = await startShop();
    app.get(CheckoutController).work = () => Promise.reject(new BadRequestException());

    expect([await submit('held-form'), await submit('held-form')]).toEqual([400, 409]);
  });
});

it('a caller needs no retry loop to outlast an outage and another holder', async () => {
  const { app } = await startShop();
  const control = app.get(LockTestControl);
  control.busy(KEY);
  control.fail();

  const result = app.get(RedisLockService).withLock(KEY, { wait: '1m', backendWait: '1m' }, () => 'done');
  await sleep(50);
  control.recover();
  await sleep(50);
  control.free(KEY);

  expect(await result).toBe('done');
});
