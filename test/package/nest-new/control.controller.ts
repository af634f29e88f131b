import { CACHE_MANAGER, type Cache } from '@nestjs/cache-manager';
import { Controller, Delete, Get, Inject, Param, Post, Req } from '@nestjs/common';
import type { Request } from 'express';
import { RedisLockService, type Lock } from 'nestjs-redis-lock';

/** Lets the test hold locks, see their waiters, and clear the cache. */
@Controller('control')
export class ControlController {
  private readonly held = new Map<string, Lock>();

  constructor(
    private readonly locks: RedisLockService,
    @Inject(CACHE_MANAGER) private readonly cache: Cache,
  ) {}

  @Post('locks/:key')
  async acquire(@Param('key') key: string) {
    this.held.set(key, await this.locks.acquire(key));
  }

  @Get('locks/:key')
  async waiting(@Param('key') key: string) {
    return (await this.locks.inspect(key))?.waiting;
  }

  @Delete('locks/:key')
  release(@Param('key') key: string) {
    return this.held.get(key)?.release();
  }

  @Delete('cache')
  async clearCache() {
    await this.cache.set('entry', 'kept');
    const before = await this.cache.get('entry');
    await this.cache.clear();
    return `${before}, then ${(await this.cache.get('entry')) ?? 'gone'}`;
  }

  @Get('session')
  session(@Req() request: Request) {
    return request.sessionID;
  }
}
