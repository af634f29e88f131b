import { Injectable, Module, SetMetadata, type CanActivate, type ExecutionContext } from '@nestjs/common';
import { APP_GUARD, Reflector } from '@nestjs/core';
import { RedisLockDashboardModule } from 'nestjs-redis-lock/dashboard';
import { OperatorGuard } from './operator-login.js';

const IS_PUBLIC = 'isPublic';
const Public = () => SetMetadata(IS_PUBLIC, true);

/** Stands in for your app's login. Nobody is logged in, so it only admits requests to public routes. */
@Injectable()
class LoginGuard implements CanActivate {
  constructor(private readonly reflector: Reflector) {}

  canActivate(context: ExecutionContext) {
    return this.reflector.getAllAndOverride<unknown>(IS_PUBLIC, [context.getHandler(), context.getClass()]) === true;
  }
}

@Module({ providers: [{ provide: APP_GUARD, useClass: LoginGuard }] })
export class LoginModule {}

@Module({
  imports: [
    RedisLockDashboardModule.forRoot({
      guards: [OperatorGuard], // still asks for the password
      decorators: [Public()], // your own decorator, which makes the global guard skip a controller
    }),
  ],
})
export class DashboardModule {}
