// Calls with one key begin in the order in which their messages reached the process, whichever handlers get them.
// `SEED=7 SCENARIOS=1000 npm run test:all -- order-of-messages` tries more. `test/package` runs the other brokers.
import { expect, it, jest } from '@jest/globals';
import type { Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, EventPattern, MessagePattern, Payload, Transport } from '@nestjs/microservices';
import type { ConsumerDeserializer, IncomingRequest } from '@nestjs/microservices';
import * as fc from 'fast-check';
import { RedisLockModule } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { freePort } from '../../../../tools/redis-server/free-port.js';
import { eventually } from '../../../support/eventually.js';
import { RootModule } from '../../../support/root-module.js';
import { SEED } from '../../../support/seed.js';
import { sendCommand } from '../../../support/send-command.js';
import { LONG_TIMEOUTS, TEST_LIMIT_MS } from '../../../support/timeouts.mjs';
import { uniqueKey } from '../../../support/unique-key.js';
import {
  classWith,
  isLocked,
  LOCKED_KINDS,
  NEIGHBOUR_KINDS,
  Orders,
  UNLOCKED_KINDS,
  type Handler,
  type Message,
} from './handlers.js';

const SCENARIOS = Number(process.env.SCENARIOS ?? 60);
jest.setTimeout(TEST_LIMIT_MS * Math.ceil(SCENARIOS / 200));

const KEYS = ['a', 'b'];

/** An event pattern has its handlers in the order of their registration. A `@MessagePattern()` has a single handler. */
interface Pattern {
  readonly isEvent: boolean;
  readonly handlers: readonly Handler[];
}

interface Scenario {
  readonly patterns: readonly Pattern[];
  readonly messages: readonly { readonly to: number; readonly key: string; readonly wantsResponse: boolean }[];
  /** Whether the keys are taken until all messages have arrived. */
  readonly isTaken: boolean;
  readonly hasPreRequestHook: boolean;
}

const handlerOf = (kinds: readonly Handler['kind'][]): fc.Arbitrary<Handler> =>
  fc.record({
    kind: fc.constantFrom(...kinds),
    neighbour: fc.constantFrom('none', ...NEIGHBOUR_KINDS),
    isRequestScoped: fc.constantFrom(false, false, false, true),
  });

const patterns = fc.oneof(
  fc.record({
    isEvent: fc.constant(true),
    handlers: fc.array(handlerOf([...LOCKED_KINDS, ...UNLOCKED_KINDS]), { minLength: 1, maxLength: 4 }),
  }),
  fc.record({ isEvent: fc.constant(false), handlers: fc.tuple(handlerOf(LOCKED_KINDS)) }),
);

const messages = fc.record({ to: fc.nat(3), key: fc.constantFrom(...KEYS), wantsResponse: fc.boolean() });

const scenarios: fc.Arbitrary<Scenario> = fc.record({
  patterns: fc.array(patterns, { minLength: 1, maxLength: 4 }),
  messages: fc.array(messages, { minLength: 2, maxLength: 20, size: 'max' }),
  isTaken: fc.boolean(),
  hasPreRequestHook: fc.constantFrom(false, false, true),
});

const REDIS_URL = process.env.TEST_REDIS_URL ?? '';

const TRANSPORTS = {
  TCP: async () => ({ transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } }),
  Redis: async () => ({ transport: Transport.REDIS, options: { host: '127.0.0.1', port: +new URL(REDIS_URL).port } }),
};

it.each(['TCP', 'Redis'] as const)(
  `on %s, calls with one key begin in the order of their messages (SEED=${SEED})`,
  async (name) => {
    const address = await TRANSPORTS[name]();
    const property = fc.property(scenarios, (scenario) => play(scenario, address));
    await fc.assert(property, { seed: SEED, numRuns: SCENARIOS });
  },
);

async function play(scenario: Scenario, address: { transport: any; options: object }): Promise<void> {
  const prefix = uniqueKey('pattern');
  const nameOf = (index: number): string => `${prefix}.${index}`;
  const indexOf = ({ to }: { readonly to: number }): number => to % scenario.patterns.length;

  // The transport calls this first, so it sees the order of arrival.
  const arrived: Message[] = [];
  const deserializer: ConsumerDeserializer = {
    deserialize: (packet: IncomingRequest) => (arrived.push(packet.data as Message), packet),
  };

  const locks = RedisLockModule.forRoot({ connection: REDIS_URL, keyPrefix: `${prefix}:`, ...LONG_TIMEOUTS });
  const controllers = scenario.patterns.flatMap((pattern, index) => controllersOf(pattern, nameOf(index)));
  const app = await NestFactory.createMicroservice(
    { module: RootModule, imports: [locks], providers: [Orders], controllers },
    { transport: address.transport, options: { ...address.options, deserializer }, logger: false, abortOnError: false },
  );
  if (scenario.hasPreRequestHook) app.registerPreRequestHook((_execution, next) => next());
  const client = ClientProxyFactory.create(address);

  try {
    await app.listen();
    await client.connect();
    if (address.transport === Transport.REDIS) await untilSubscribed(prefix, scenario.patterns.length);
    const orders = app.get(Orders);
    const held = scenario.isTaken ? await orders.locks.acquire(KEYS.map((key) => `order:${key}`)) : undefined;

    const sent = scenario.messages.map((message, id) => {
      const isRequest = message.wantsResponse && scenario.patterns[indexOf(message)]?.isEvent === false;
      const result = client[isRequest ? 'send' : 'emit'](nameOf(indexOf(message)), { key: message.key, id });
      return lastValueFrom(result, { defaultValue: undefined });
    });
    await eventually(() => arrived.length === sent.length);
    await held?.release();
    await Promise.all(sent);

    const handlersOf = ({ id }: Message) => scenario.patterns[indexOf(scenario.messages[id]!)]!.handlers;
    const expected = arrived.flatMap((message) =>
      handlersOf(message)
        .filter(isLocked)
        .map(() => message),
    );
    await eventually(() => orders.begun.length >= expected.length);
    expect(idsByKey(orders.begun)).toEqual(idsByKey(expected));
  } finally {
    await client.close();
    await app.close();
  }
}

function controllersOf({ isEvent, handlers }: Pattern, name: string): Type[] {
  const route = isEvent ? EventPattern(name) : MessagePattern(name);
  return handlers.map((handler) => classWith(handler, route, Payload()));
}

/** Waits until the microservice has subscribed to its channels, because Nest starts without waiting for that. */
async function untilSubscribed(prefix: string, count: number): Promise<void> {
  const channels = () => sendCommand(REDIS_URL, 'PUBSUB', 'CHANNELS', `${prefix}.*`) as Promise<unknown[]>;
  await eventually(async () => (await channels()).length === count);
}

function idsByKey(calls: readonly Message[]): number[][] {
  return KEYS.map((key) => calls.filter((call) => call.key === key).map(({ id }) => id));
}
