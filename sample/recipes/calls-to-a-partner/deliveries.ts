import { Injectable } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';

/** A partner API that accepts at most five calls at a time. */
export abstract class Partner {
  abstract deliver(parcel: number): Promise<void>;
}

@Injectable()
export class Deliveries {
  constructor(private readonly partner: Partner) {}

  @WithLock('partner', { permits: 5 })
  async order(parcel: number): Promise<void> {
    await this.partner.deliver(parcel);
  }
}
