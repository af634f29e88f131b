import { Module } from '@nestjs/common';
import { RedisLockTelemetryModule } from 'nestjs-redis-lock/opentelemetry';

@Module({
  imports: [RedisLockTelemetryModule.forRoot()], // or { meterProvider, tracerProvider: false }
})
export class ObservedModule {}
