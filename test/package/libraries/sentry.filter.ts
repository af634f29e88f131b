import { Catch, HttpException, type ArgumentsHost } from '@nestjs/common';
import { captureException } from '@sentry/nestjs';
import { SentryGlobalFilter } from '@sentry/nestjs/setup';
import { RedisLockError } from 'nestjs-redis-lock';

@Catch()
export class SentryFilter extends SentryGlobalFilter {
  override catch(error: unknown, host: ArgumentsHost) {
    const is500 = error instanceof HttpException && error.getStatus() === 500;
    if (is500 && error instanceof RedisLockError) captureException(error.cause); // the original error
    return super.catch(error, host);
  }
}
