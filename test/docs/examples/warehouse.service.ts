import { Injectable } from '@nestjs/common';
import { ClientProxy } from '@nestjs/microservices';
import { WithLock } from 'nestjs-redis-lock';
import { Observable } from 'rxjs'; // not "import type"

@Injectable()
export class Warehouse {
  constructor(private readonly client: ClientProxy) {}

  @WithLock('item:{0}')
  reserve(item: string): Observable<boolean> {
    return this.client.send('reserve', item);
  }
}
