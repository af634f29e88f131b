import { Module } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { RedisLockModule } from 'nestjs-redis-lock';

@Module({
  imports: [
    RedisLockModule.forRootAsync({
      imports: [ConfigModule.forRoot()],
      inject: [ConfigService],
      useFactory: (config: ConfigService) => ({
        connection: {
          host: config.getOrThrow<string>('REDIS_HOST'),
          port: config.get<string>('REDIS_PORT'), // a string is fine: the module converts it
          password: config.get<string>('REDIS_PASSWORD'),
        },
      }),
    }),
  ],
})
export class AppModule {}
