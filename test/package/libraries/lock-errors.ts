import { Injectable } from '@nestjs/common';
import { ORPCModule } from '@orpc/nest';
import { onError, ORPCError } from '@orpc/server';
import { TRPCError } from '@trpc/server';
import { RedisLockError } from 'nestjs-redis-lock';
import type { MiddlewareOptions, TRPCMiddleware } from 'nestjs-trpc';

function codeOf({ code }: RedisLockError) {
  if (code === 'LOCK_NOT_ACQUIRED') return 'CONFLICT';
  if (['LOCK_BACKEND', 'LOCK_QUEUE_FULL', 'LOCK_CLOSED'].includes(code)) return 'SERVICE_UNAVAILABLE';
  return 'INTERNAL_SERVER_ERROR';
}

// tRPC: add this class to `providers`, and to `globalMiddlewares` of TRPCModule.forRoot()
@Injectable()
export class LockErrors implements TRPCMiddleware {
  async use({ next }: MiddlewareOptions) {
    const result = await next();
    const cause = result.ok ? undefined : (result.error as TRPCError).cause;
    if (cause instanceof RedisLockError) throw new TRPCError({ code: codeOf(cause), message: cause.code, cause });
    return result;
  }
}

// oRPC: add this module to `imports`
export const orpcModule = ORPCModule.forRoot({
  interceptors: [
    onError((cause) => {
      if (cause instanceof RedisLockError) throw new ORPCError(codeOf(cause), { message: cause.code, cause });
    }),
  ],
});
