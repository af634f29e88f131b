import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { Injectable, Module, UnauthorizedException, type CanActivate, type ExecutionContext } from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';

const sha256 = (text: string) => createHash('sha256').update(text).digest();

@Injectable()
export class OperatorGuard implements CanActivate {
  constructor(private readonly adapterHost: HttpAdapterHost) {}

  canActivate(context: ExecutionContext) {
    const password = process.env.DASHBOARD_PASSWORD;
    if (!password) return false; // without a password, nobody gets in

    const http = context.switchToHttp();
    const request = http.getRequest<IncomingMessage & { user?: unknown }>();
    const { authorization = '' } = request.headers;
    const expected = `Basic ${Buffer.from(`operator:${password}`).toString('base64')}`;
    if (timingSafeEqual(sha256(authorization), sha256(expected))) {
      request.user = { username: 'operator' }; // the name in the log
      return true;
    }

    // This header makes the browser ask for a name and a password.
    this.adapterHost.httpAdapter.setHeader(http.getResponse(), 'WWW-Authenticate', 'Basic realm="Locks"');
    throw new UnauthorizedException();
  }
}

@Module({
  imports: [RedisLockDashboardModule.forRoot({ guards: [OperatorGuard] })], // at /locks
})
export class DashboardModule {}
