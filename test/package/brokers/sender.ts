import { status } from '@grpc/grpc-js';
import { ClientGrpcProxy, ClientKafka, ClientProxyFactory } from '@nestjs/microservices';
import type { ClientOptions, ClientProxy, MicroserviceOptions } from '@nestjs/microservices';
import { lastValueFrom, map, type Observable } from 'rxjs';
import type { Order } from './app/work.js';

interface GrpcOrders {
  pay(order: Order): Observable<{ key: string }>;
}

/** Nest's client of a transport. It connects with its first message. */
export class Sender {
  /** What `send()` has received: `'result'`, or the code of an error. */
  reply: string | undefined;
  readonly client: ClientProxy;

  constructor(
    server: MicroserviceOptions,
    private readonly verb: 'emit' | 'send',
    private readonly pattern: string,
  ) {
    // RabbitMQ's reply queue needs `noAck`. Without replies, Kafka's client need not wait for a consumer group.
    const options = { ...server.options, noAck: true, producerOnlyMode: verb === 'emit' };
    this.client = ClientProxyFactory.create({ ...server, options } as ClientOptions);
    if (this.client instanceof ClientKafka) this.client.subscribeToResponseOf(pattern);
  }

  /** Does not wait for the reply. */
  async publish(order: Order): Promise<void> {
    if (this.verb === 'emit') return lastValueFrom(this.client.emit(this.pattern, order), { defaultValue: undefined });

    lastValueFrom(this.#request(order)).then(
      (result) => (this.reply = result),
      (error) => (this.reply = status[error.code] ?? error.code ?? error.message),
    );
  }

  #request(order: Order): Observable<string> {
    if (!(this.client instanceof ClientGrpcProxy)) return this.client.send(this.pattern, order);

    const orders = this.client.getService<GrpcOrders>('Orders');
    return orders.pay(order).pipe(map(({ key }) => key));
  }
}
