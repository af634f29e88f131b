// HTTP has its cases in test/app/nest/keys/spellings.spec.ts.
import { expect, it } from '@jest/globals';
import { ExecutionContextHost } from '@nestjs/core/helpers/execution-context-host.js';
import { Args } from '@nestjs/graphql';
import { Payload } from '@nestjs/microservices';
import { MessageBody } from '@nestjs/websockets';
import { WithLock } from '../../../../../lib/index.js';
import { convertedKeysOf } from '../../../../../lib/nest/with-lock/handler/converted-keys.js';
import { lockedMethodsOf, type LockedMethod } from '../../../../../lib/nest/with-lock/method/locked-method.js';

const RAW = { name: 'Ann' };
const PIPED = { name: 'ann' };

class Handlers {
  @WithLock('u:{data.name}')
  async payload(@Payload('name') _name: string): Promise<void> {}

  @WithLock('u:{data.name}')
  async body(@MessageBody() _body: object): Promise<void> {}

  @WithLock('u:{data.name}')
  async message(_message: object): Promise<void> {}

  @WithLock('u:{data.name}')
  async socket(_client: object, _message: object): Promise<void> {}

  @WithLock('u:{args.name}')
  async query(@Args('name') _name: string): Promise<void> {}

  @WithLock('u:{args.users.*.name}')
  async lines(@Args('users') _users: object[]): Promise<void> {}

  @WithLock('u:{data.*.name}')
  async batch(_users: object[]): Promise<void> {}

  @WithLock('u:{data.name}')
  async lookUp(@Payload('name') _status: string, @Payload('name') _name: string): Promise<void> {}
}

it.each<[keyof Handlers, string, unknown[], unknown[], string]>([
  ['payload', 'rpc', [RAW], ['ann'], 'u:ann'],
  ['message', 'rpc', [RAW], [PIPED], 'u:ann'],
  ['body', 'ws', [{}, RAW], [PIPED], 'u:ann'],
  ['socket', 'ws', [{}, RAW], [{}, PIPED], 'u:ann'],
  ['query', 'graphql', [{}, RAW], ['ann'], 'u:ann'],
  ['lines', 'graphql', [{}, { users: [RAW] }], [[PIPED]], 'u:ann'],
  ['batch', 'rpc', [[RAW]], [[PIPED]], 'u:ann'],
  ['lookUp', 'rpc', [RAW], ['active', 'Ann'], 'u:Ann'],
])('the converted key of %s() over %s', (name, transport, received, args, key) => {
  const handler = Reflect.get(Handlers.prototype, name) as () => unknown;
  const execution = new ExecutionContextHost(received, Handlers, handler);
  execution.setType(transport);

  expect(convertedKeysOf(lockedMethodsOf(handler)[0] as LockedMethod, execution, args)).toEqual([key]);
});
