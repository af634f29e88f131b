// An HTTP/2 response does not say that it is closed. Only its stream does.
import { once } from 'node:events';
import { connect, type ClientHttp2Stream } from 'node:http2';
import { beforeEach, expect, it } from '@jest/globals';
import { Controller, Get, Res, UseGuards, type ExecutionContext } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import type { FastifyReply } from 'fastify';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { RootModule } from '../../../support/root-module.js';
import { untilWaiting } from '../../../support/until-waiting.js';

let steps: string[];

const untilGone = {
  async canActivate(context: ExecutionContext): Promise<boolean> {
    steps.push('guard');
    await once(context.switchToHttp().getResponse<FastifyReply>().raw, 'close');
    return true;
  },
};

@Controller()
class PollController {
  @Get('poll')
  @UseGuards(untilGone)
  @WithLock('it')
  async poll(@Res() { raw }: FastifyReply): Promise<void> {
    await once(raw, 'close');
    steps.push('closed');
  }

  @Get('plain')
  @WithLock('it')
  async plain(): Promise<void> {
    steps.push('ran');
  }
}

let locks: RedisLockService;
let get: (path: string) => ClientHttp2Stream;

beforeEach(async () => {
  steps = [];
  const root = { module: RootModule, imports: [RedisLockTestingModule.forRoot()], controllers: [PollController] };
  const app = await NestFactory.create(root, new FastifyAdapter({ http2: true }), { logger: false });
  await app.listen(0, '127.0.0.1');
  const session = connect(await app.getUrl());
  cleanUp(async () => {
    session.destroy();
    await app.close();
  });

  locks = app.get(RedisLockService);
  get = (path) => session.request({ ':path': path }).on('error', () => undefined);
});

it('a long poll frees its key, although the client has left before the handler began', async () => {
  const request = get('/poll');
  await eventually(() => steps.includes('guard'));
  request.destroy();

  await eventually(async () => steps.includes('closed') && (await locks.inspect('it')) === null);
  expect(steps).toEqual(['guard', 'closed']);
});

it('a request leaves the queue when its client leaves', async () => {
  await using _held = await locks.acquire('it');
  const request = get('/plain');
  await untilWaiting(locks, 'it');
  request.destroy();

  await untilWaiting(locks, 'it', 0);
  expect(steps).toEqual([]);
});
