import { Transport, type MicroserviceOptions } from '@nestjs/microservices';
import { connect } from 'amqplib';
import { Kafka, logLevel } from 'kafkajs';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { eventually } from '../../support/eventually.js';

const HOST = '127.0.0.1';

/** The shortest session timeout that a Kafka broker accepts by default. */
export const SESSION_TIMEOUT_MS = 6_000;

/** How to use a transport. `id` is unique to a case, and names its pattern, its queue and its consumer group. */
export interface Wiring {
  port(): number | Promise<number>;
  /** The options of the server and of its client. */
  options(port: number, id: string): MicroserviceOptions;
  /** How many messages the broker keeps for the next consumer, after the app has ended. */
  kept?(port: number, id: string): Promise<number>;
}

const rabbitMq = (noAck: boolean): Wiring => ({
  port: () => Number(process.env.RABBITMQ_PORT),
  options: (port, queue) => ({
    transport: Transport.RMQ,
    options: { urls: [`amqp://${HOST}:${port}`], queue, noAck, socketOptions: { reconnectTimeInSeconds: 0.1 } },
  }),
  async kept(port, queue) {
    const connection = await connect(`amqp://${HOST}:${port}`);
    try {
      const channel = await connection.createChannel();
      await eventually(async () => (await channel.checkQueue(queue)).consumerCount === 0);
      return (await channel.checkQueue(queue)).messageCount;
    } finally {
      await connection.close();
    }
  },
});

const kafka: Wiring = {
  port: () => Number(process.env.KAFKA_PORT),
  options: (port, groupId) => ({
    transport: Transport.KAFKA,
    options: {
      client: { brokers: [`${HOST}:${port}`] },
      consumer: { groupId, sessionTimeout: SESSION_TIMEOUT_MS, heartbeatInterval: 500, maxWaitTimeInMs: 200 },
      subscribe: { fromBeginning: true },
    },
  }),
  // Each test case sends one message to this topic, so a committed offset of 1 means that Kafka keeps none.
  async kept(port, id) {
    const admin = new Kafka({ brokers: [`${HOST}:${port}`], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    try {
      const [{ partitions }] = await admin.fetchOffsets({ groupId: `${id}-server`, topics: [id] });
      return partitions.some(({ offset }) => offset === '1') ? 0 : 1;
    } finally {
      await admin.disconnect();
    }
  },
};

export const WIRINGS = {
  TCP: {
    port: freePort,
    options: (port) => ({ transport: Transport.TCP, options: { host: HOST, port } }),
  },
  Redis: {
    port: () => Number(new URL(process.env.REDIS_URL!).port),
    options: (port) => ({ transport: Transport.REDIS, options: { host: HOST, port } }),
  },
  MQTT: {
    port: () => Number(process.env.MQTT_PORT),
    options: (port) => ({ transport: Transport.MQTT, options: { url: `mqtt://${HOST}:${port}` } }),
  },
  NATS: {
    port: () => Number(process.env.NATS_PORT),
    options: (port) => ({ transport: Transport.NATS, options: { servers: [`${HOST}:${port}`] } }),
  },
  RabbitMQ: rabbitMq(true),
  'RabbitMQ, noAck: false': rabbitMq(false),
  Kafka: kafka,
  gRPC: {
    port: freePort,
    options: (port) => ({
      transport: Transport.GRPC,
      options: { url: `${HOST}:${port}`, package: 'orders', protoPath: 'test/support/orders.proto' },
    }),
  },
} satisfies Record<string, Wiring>;

export type TransportName = keyof typeof WIRINGS;
