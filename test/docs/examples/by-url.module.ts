import { Module } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { RedisLockModule } from 'nestjs-redis-lock';

@Module({
  imports: [
    RedisLockModule.forRootAsync({
      imports: [ConfigModule.forRoot()], // reads .env
      inject: [ConfigService],
      useFactory: (config: ConfigService) => ({ connection: config.getOrThrow<string>('REDIS_URL') }),
    }),
  ],
})
export class AppModule {}
