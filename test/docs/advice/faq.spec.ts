// Follows the answers in docs/faq.md whose code no other page shows.
import { expect, it, jest } from '@jest/globals';
import { Controller, Get, Logger, type LogLevel } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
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
