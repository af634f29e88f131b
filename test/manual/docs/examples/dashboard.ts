import { Injectable, Module, type CanActivate, type ExecutionContext } from '@nestjs/common';
import { RedisLockModule } from 'nestjs-redis-lock';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';

@Injectable()
export class AdminGuard implements CanActivate {
  canActivate(context: ExecutionContext) {
    const { user } = context.switchToHttp().getRequest<{ user?: { isAdmin: boolean } }>();
    return user?.isAdmin === true;
  }
}

@Module({
  imports: [RedisLockModule.forRoot(), RedisLockDashboardModule.forRoot({ guards: [AdminGuard] })], // at /locks
})
export class OperatedModule {}
