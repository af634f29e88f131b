import { expect, it } from '@jest/globals';
import {
  Controller,
  Get,
  Injectable,
  Res,
  UseInterceptors,
  type CallHandler,
  type NestInterceptor,
} from '@nestjs/common';
import { RedisLockService, WithLock } from 'nestjs-redis-lock';
import { mergeMap, type Observable } from 'rxjs';
import { startHttpApp } from '../../support/http-app.js';

/** Responds with whether the lock is free at the moment when Nest gets the result. */
@Injectable()
class ReportLock implements NestInterceptor {
  constructor(private readonly locks: RedisLockService) {}

  intercept(_: unknown, next: CallHandler): Observable<object> {
    return next.handle().pipe(mergeMap(async () => ({ isFree: (await this.locks.inspect('it')) === null })));
  }
}

@Controller()
@UseInterceptors(ReportLock)
class ResultController {
  @Get('plain')
  @WithLock('it')
  async plain(): Promise<string> {
    return 'done';
  }

  @Get('passthrough')
  @WithLock('it')
  async passthrough(@Res({ passthrough: true }) _response: unknown): Promise<string> {
    return 'done';
  }
}

it.each(['plain', 'passthrough'])("a %s handler's lock is free before its client gets the response", async (path) => {
  const app = await startHttpApp({ controllers: [ResultController] });

  expect(await (await fetch(`${app.url}/${path}`)).json()).toEqual({ isFree: true });
});
