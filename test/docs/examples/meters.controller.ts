import { Catch, Controller, type ExceptionFilter } from '@nestjs/common';
import { EventPattern, Payload } from '@nestjs/microservices';
import { LockKeyError, WithLock } from 'nestjs-redis-lock';
import { of } from 'rxjs';

export abstract class Readings {
  abstract add(reading: object): Promise<void>;
}

@Controller()
export class Meters {
  constructor(private readonly readings: Readings) {}

  @EventPattern('reading')
  @WithLock('meter:{0.meter}')
  async store(@Payload() reading: { meter: string }) {
    await this.readings.add(reading);
  }
}

@Catch(LockKeyError)
export class DropWithoutKeyFilter implements ExceptionFilter {
  catch() {
    return of(undefined); // the log still names the handler
  }
}
