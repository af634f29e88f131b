import { Module } from '@nestjs/common';
import { RedisLockModule } from 'nestjs-redis-lock';
import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';

@Module({
  imports: [RedisLockModule.forRoot(), RedisLockTelemetryModule.forRoot()], // or { meterProvider, tracerProvider: false }
})
export class ObservedModule {}
