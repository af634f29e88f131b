import { BadGatewayException, HttpException, type CallHandler, type NestInterceptor } from '@nestjs/common';
import { RedisLockError } from 'nestjs-redis-lock';
import { catchError } from 'rxjs';

export class ErrorsInterceptor implements NestInterceptor {
  intercept(_context: unknown, next: CallHandler) {
    return next.handle().pipe(
      catchError((error: unknown) => {
        if (error instanceof HttpException || error instanceof RedisLockError) throw error;
        throw new BadGatewayException();
      }),
    );
  }
}
