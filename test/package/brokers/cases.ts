// Runs each cell of the table, and the cases that only apply to some transports or apps.
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { NEST_MAJOR } from './app-process.js';
import { holder, startScene, type Expected, type Setup } from './scene.js';
import { SITUATIONS } from './situations.js';
import { CALLS, retried, TABLE } from './table.js';

const EVENT = CALLS['emit to @EventPattern'];
const MESSAGE = CALLS['emit to @MessagePattern'];
const REQUEST = CALLS['send to @MessagePattern'];

/** If a handler has never had a valid key, the module also logs one warning about that. */
const KEY_WARNING = { warnings: 1 };

const entriesOf = Object.entries as <Key extends string, Value>(record: { [K in Key]?: Value }) => [Key, Value][];

const handledOnRetry: Expected = (deliveries) => ({ deliveries, errors: deliveries - 1, runs: 1 });

// Most of a case is spent waiting.
describe(`Nest ${NEST_MAJOR}`, { concurrency: 8 }, () => {
  after(() => holder.close());
  kafkaCases();
  tableCases();
  shutdownCases();
  rabbitMqCases();
  logCases();
  siblingCases();
});

function check(setup: Setup, situation: keyof typeof SITUATIONS, expected: Expected): void {
  const { transport, verb, controller, ...rest } = setup;
  const details = Object.keys(rest).length > 0 ? ` ${JSON.stringify(rest)}` : '';
  it(`${transport} | ${verb} to ${controller}${details} | ${situation}`, async (test) => {
    const scene = await SITUATIONS[situation](test, setup);
    await scene.expect(expected);
  });
}

function tableCases(): void {
  for (const [transport, rows] of entriesOf(TABLE))
    for (const [call, cells] of entriesOf(rows))
      for (const [situation, expected] of entriesOf(cells)) check({ transport, ...CALLS[call] }, situation, expected);
}

/** Responses must be sent before the transport closes. Hybrid apps close it in another shutdown step, so test both. */
function shutdownCases(): void {
  const slowRequest = { verb: 'send', controller: 'SlowMessages' } as const;
  for (const transport of ['Kafka', 'TCP', 'Redis', 'MQTT', 'NATS', 'RabbitMQ, noAck: false'] as const)
    check({ transport, ...slowRequest }, 'shutdown while it runs', { runs: 1, reply: 'result' });

  for (const transport of ['MQTT', 'RabbitMQ'] as const) {
    const hybrid = { transport, isHybrid: true };
    check({ ...hybrid, ...slowRequest }, 'shutdown while it runs', { runs: 1, reply: 'result' });
    check({ ...hybrid, ...REQUEST }, 'shutdown, stays taken', { warnings: 1, reply: 'LOCK_CLOSED' });
    check({ ...hybrid, ...EVENT }, 'shutdown, released', { runs: 1 });
  }
}

function kafkaCases(): void {
  const event: Setup = { transport: 'Kafka', ...EVENT };
  const request: Setup = { transport: 'Kafka', ...REQUEST };

  // Heartbeats keep the consumer in its group.
  check(event, 'released after sessionTimeout', { runs: 1 });
  check({ ...event, controller: 'EventsToProvider' }, 'released after sessionTimeout', { runs: 1 });
  check(request, 'released after sessionTimeout', { runs: 1, reply: 'result' });

  check(event, 'released after a refusal', handledOnRetry);
  check(event, 'no value for the key', (deliveries) => ({ ...retried('errors')(deliveries), ...KEY_WARNING }));
  check({ ...event, filter: 'SkipInvalid' }, 'no value for the key', { errors: 1, ...KEY_WARNING });
  check({ ...event, filter: 'SkipInvalid' }, 'released after a refusal', handledOnRetry);
}

function rabbitMqCases(): void {
  const event: Setup = { transport: 'RabbitMQ, noAck: false', ...EVENT };

  // After the channel is lost, a handler keeps waiting for its lock, even if the broker redelivers its message.
  check(event, 'released after the channel is lost', { deliveries: 2, runs: 2 });
  check({ ...event, transport: 'RabbitMQ' }, 'released after the channel is lost', { runs: 1 });
  check({ ...event, controller: 'AcknowledgedEvents' }, 'released after the channel is lost', { runs: 1 });
  check({ ...event, controller: 'AcknowledgedEvents' }, 'shutdown, released', { runs: 1 });

  const requeued: Setup = { ...event, filter: 'Requeue' };
  check(requeued, 'released after a refusal', handledOnRetry);
  check({ ...requeued, isHybrid: true }, 'released after a refusal', handledOnRetry);
  check(requeued, 'no value for the key', { errors: 1, ...KEY_WARNING });
  check(requeued, 'shutdown, stays taken', { errors: 1, kept: 1 });

  // With `nackOnInternalError` and a taken lock, Nest drops an event, but leaves a message unacknowledged.
  if (NEST_MAJOR >= 12) {
    const serverOptions = { nackOnInternalError: true };
    check({ ...event, serverOptions }, 'stays taken', { errors: 1, kept: 0 });
    check({ ...event, ...MESSAGE, serverOptions }, 'stays taken', { warnings: 1, kept: 1 });
  }
}

function logCases(): void {
  const event: Setup = { transport: 'MQTT', ...EVENT };
  const message: Setup = { transport: 'MQTT', ...MESSAGE };

  check({ ...event, controller: 'EventsToProvider' }, 'stays taken', { errors: 1 });
  check({ ...event, controller: 'EventsToProvider' }, 'shutdown, stays taken', { errors: 1 });
  check({ ...message, controller: 'MessagesToProvider' }, 'stays taken', { warnings: 1 });
  check({ ...event, filter: 'SwallowAll' }, 'stays taken', { errors: 1 });
  check({ ...message, filter: 'SwallowAll' }, 'stays taken', { warnings: 1 });
  check({ ...message, transport: 'TCP' }, 'sender disconnects', { warnings: 1 });

  const deliveries = 100;

  it('a flood of refused events gives a few lines that count all of them', async (test) => {
    const scene = await startScene(test, { ...event, wait: 0 });
    await Promise.all(Array.from({ length: deliveries }, () => scene.publish()));
    await scene.expect({ deliveries, errors: deliveries });
    assert.ok(scene.app.logged('error').length <= 5);
  });

  it('the count of a flood is logged before the process ends', async (test) => {
    const scene = await startScene(test, message);
    await Promise.all(Array.from({ length: deliveries }, () => scene.publish()));
    await scene.app.until('delivery', deliveries);
    await scene.app.shutDown();
    await scene.expect({ deliveries, warnings: deliveries });
    assert.deepEqual(scene.app.logged('warn'), [1, 1, 1, deliveries - 3]);
  });
}

/** A locked handler runs, whatever another handler of its event does. */
function siblingCases(): void {
  for (const sibling of ['fails', 'ends empty'] as const) {
    const event: Setup = { transport: 'NATS', verb: 'emit', controller: 'Siblings', sibling };
    check(event, 'released', { runs: 1 });
    check({ ...event, delay: 'a slow guard' }, 'released', { runs: 1 });
    check({ ...event, delay: 'request scope' }, 'released', { runs: 1 });
    check(event, 'stays taken', { errors: 1 });
  }
}
