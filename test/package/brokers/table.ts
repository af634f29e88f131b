// The table checks that `@WithLock()` loses no message silently: the handler runs, the sender gets the error, or the
// log names the handler that did not run. It also checks that messages with the same key start in order of arrival.
import { NEST_MAJOR } from './app-process.js';
import type { Expected, Outcome, Setup } from './scene.js';
import type { TransportName } from './wirings.js';

export const CALLS = {
  'emit to @EventPattern': { verb: 'emit', controller: 'Events' },
  'emit to @MessagePattern': { verb: 'emit', controller: 'Messages' },
  'send to @MessagePattern': { verb: 'send', controller: 'Messages' },
  'call of @GrpcMethod': { verb: 'send', controller: 'GrpcCalls' },
} satisfies Record<string, Partial<Setup>>;

type Situation =
  | 'released'
  | 'in a burst'
  | 'stays taken'
  | 'Redis down'
  | 'shutdown, released'
  | 'shutdown, stays taken';

type Rows = Partial<Record<keyof typeof CALLS, Record<Situation, Expected>>>;

/** The outcome if the broker keeps redelivering a message. The log reports each refused delivery at this `level`. */
export const retried =
  (level: 'errors' | 'warnings', atLeast = 2) =>
  (deliveries: number): Outcome => ({ deliveries: Math.max(deliveries, atLeast), [level]: deliveries, kept: 1 });

const inOrder = (messages: number): Outcome => ({ deliveries: messages, runs: messages, outOfOrder: 0 });

const AT_MOST_ONCE = {
  'emit to @EventPattern': {
    released: { runs: 1 },
    'in a burst': inOrder(6),
    'stays taken': { errors: 1 },
    'Redis down': { errors: 1 },
    'shutdown, released': { runs: 1 },
    'shutdown, stays taken': { errors: 1 },
  },
  'emit to @MessagePattern': {
    released: { runs: 1 },
    'in a burst': inOrder(5),
    'stays taken': { warnings: 1 },
    'Redis down': { warnings: 1 },
    'shutdown, released': { warnings: 1 },
    'shutdown, stays taken': { warnings: 1 },
  },
  'send to @MessagePattern': {
    released: { runs: 1, reply: 'result' },
    'in a burst': { ...inOrder(5), reply: 'result' },
    'stays taken': { warnings: 1, reply: 'LOCK_NOT_ACQUIRED' },
    'Redis down': { warnings: 1, reply: 'LOCK_BACKEND' },
    'shutdown, released': { warnings: 1, reply: 'LOCK_CLOSED' },
    'shutdown, stays taken': { warnings: 1, reply: 'LOCK_CLOSED' },
  },
} satisfies Rows;

export const TABLE: Record<TransportName, Rows> = {
  TCP: AT_MOST_ONCE,
  Redis: AT_MOST_ONCE,
  MQTT: AT_MOST_ONCE,
  NATS: AT_MOST_ONCE,
  RabbitMQ: AT_MOST_ONCE,

  // If the lock is refused, the message stays unacknowledged, and returns to the queue when the channel closes.
  'RabbitMQ, noAck: false': {
    'emit to @EventPattern': {
      released: { runs: 1 },
      'in a burst': inOrder(6),
      'stays taken': { errors: 1, kept: 1 },
      'Redis down': { errors: 1, kept: 1 },
      // Nest 10 closes the connection without waiting for the channel, and the acknowledgement is lost.
      'shutdown, released': { runs: 1, kept: NEST_MAJOR === 10 ? 1 : 0 },
      'shutdown, stays taken': { errors: 1, kept: 1 },
    },
    'emit to @MessagePattern': {
      released: { runs: 1 },
      'in a burst': inOrder(5),
      'stays taken': { warnings: 1, kept: 1 },
      'Redis down': { warnings: 1, kept: 1 },
      'shutdown, released': { warnings: 1, kept: 1 },
      'shutdown, stays taken': { warnings: 1, kept: 1 },
    },
    'send to @MessagePattern': {
      released: { runs: 1, reply: 'result' },
      'in a burst': { ...inOrder(5), reply: 'result' },
      'stays taken': { warnings: 1, reply: 'LOCK_NOT_ACQUIRED', kept: 1 },
      'Redis down': { warnings: 1, reply: 'LOCK_BACKEND', kept: 1 },
      'shutdown, released': { warnings: 1, reply: 'LOCK_CLOSED', kept: 1 },
      'shutdown, stays taken': { warnings: 1, reply: 'LOCK_CLOSED', kept: 1 },
    },
  },

  Kafka: {
    'emit to @EventPattern': {
      released: { runs: 1 },
      'in a burst': inOrder(6),
      'stays taken': retried('errors'),
      'Redis down': retried('errors'),
      'shutdown, released': { runs: 1 },
      'shutdown, stays taken': { errors: 1, kept: 1 },
    },
    'emit to @MessagePattern': {
      released: { runs: 1 },
      'in a burst': inOrder(5),
      'stays taken': retried('warnings'),
      'Redis down': retried('warnings'),
      // The number of deliveries varies, because kafkajs may begin a retry before Nest stops the consumer.
      'shutdown, released': retried('warnings', 1),
      'shutdown, stays taken': retried('warnings', 1),
    },
    'send to @MessagePattern': AT_MOST_ONCE['send to @MessagePattern'],
  },

  gRPC: {
    'call of @GrpcMethod': {
      released: { runs: 1, reply: 'result' },
      'in a burst': { ...inOrder(3), reply: 'result' },
      'stays taken': { reply: 'ABORTED' },
      'Redis down': { reply: 'UNAVAILABLE' },
      'shutdown, released': { reply: 'UNAVAILABLE' },
      'shutdown, stays taken': { reply: 'UNAVAILABLE' },
    },
  },
};
