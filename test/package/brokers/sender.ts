import { status } from '@grpc/grpc-js';
import { ClientGrpcProxy, ClientKafka, ClientProxyFactory } from '@nestjs/microservices';
import type { ClientOptions, ClientProxy, MicroserviceOptions } from '@nestjs/microservices';
import { lastValueFrom, map, type Observable } from 'rxjs';
import type { Order } from './app/work.js';

interface GrpcOrders {
  pay(order: Order): Observable<{ key: string }>;
  stream(order: Order): Observable<{ key: string }>;
}

/** Nest's client of a transport. It connects with its first message. */
export class Sender {
  readonly client: ClientProxy;
  #requests = 0;
  readonly #replies: string[] = [];

  constructor(
    server: MicroserviceOptions,
    private readonly verb: 'emit' | 'send',
    private readonly pattern: string,
    routes: readonly string[] = [],
  ) {
    // RabbitMQ's reply queue needs `noAck`. `producerOnlyMode` saves Kafka's client the wait for a consumer group.
    const options = { ...server.options, noAck: true, producerOnlyMode: verb === 'emit' };
    this.client = ClientProxyFactory.create({ ...server, options } as ClientOptions);
    if (!(this.client instanceof ClientKafka)) return;

    for (const route of [undefined, ...routes]) this.client.subscribeToResponseOf(this.#patternOf({ route }));
  }

  /** What `send()` has received, once each request has its reply: `'result'`, or the code of an error. */
  get reply(): string | undefined {
    const isComplete = this.#requests > 0 && this.#replies.length === this.#requests;
    return isComplete ? [...new Set(this.#replies)].join() : undefined;
  }

  #patternOf({ route }: Order): string {
    return route === undefined ? this.pattern : `${this.pattern}-${route}`;
  }

  /** Does not wait for the reply. */
  async publish(order: Order): Promise<void> {
    if (this.verb === 'emit')
      return lastValueFrom(this.client.emit(this.#patternOf(order), order), { defaultValue: undefined });

    this.#requests += 1;
    lastValueFrom(this.#request(order)).then(
      (result) => this.#replies.push(result),
      (error) => this.#replies.push(status[error.code] ?? error.code ?? error.message),
    );
  }

  #request(order: Order): Observable<string> {
    if (!(this.client instanceof ClientGrpcProxy)) return this.client.send(this.#patternOf(order), order);

    const orders = this.client.getService<GrpcOrders>('Orders');
    return orders[order.route === 'function' ? 'stream' : 'pay'](order).pipe(map(({ key }) => key));
  }
}
