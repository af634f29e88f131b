import { createKeyv } from '@keyv/redis';
import { CacheModule } from '@nestjs/cache-manager';
import { Module } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { CartController } from './cart.controller.js';
import { ControlController } from './control.controller.js';
import { HookController } from './hook.controller.js';

@Module({
  imports: [
    CacheModule.registerAsync({
      imports: [ConfigModule],
      inject: [ConfigService],
      useFactory: (config: ConfigService) => ({
        stores: [createKeyv(config.getOrThrow<string>('REDIS_URL'), { namespace: 'cache' })],
      }),
    }),
  ],
  controllers: [CartController, ControlController, HookController],
})
export class ShopModule {}
