// The handlers that the specs in this folder combine. None has a guard, pipe or interceptor that waits for anything.
import { Controller, Inject, Injectable, Scope, UseGuards, UseInterceptors, type Type } from '@nestjs/common';
import { RedisLockService, WithLock, type LockKeyContext } from 'nestjs-redis-lock';
import { defer, EMPTY } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';

export interface Message {
  readonly key: string;
  readonly id: number;
}

/** Records in which order the work under the locks begins. */
@Injectable()
export class Orders {
  readonly begun: Message[] = [];

  constructor(readonly locks: RedisLockService) {}

  async work(message: Message): Promise<string> {
    this.begun.push(message);
    return 'done';
  }

  @WithLock('order:{0.key}')
  async lockedWork(message: Message): Promise<string> {
    return this.work(message);
  }
}

interface Kind {
  readonly lock?: () => unknown;
  /** Default: `orders.work()`. */
  readonly body?: (orders: Orders, message: Message) => unknown;
}

const keyOf = (message: unknown): string => `order:${(message as Message).key}`;

function keyThatLogs({ args, data }: LockKeyContext): string {
  try {
    JSON.stringify(args);
  } catch {
    // A logger such as pino never throws.
  }
  return keyOf(data);
}

const LOCKED = {
  'template of the argument': { lock: () => WithLock('order:{0.key}') },
  'template of the data': { lock: () => WithLock('order:{data.key}') },
  'function of the argument': { lock: () => WithLock(({ args }: LockKeyContext) => keyOf(args[0])) },
  'function of the data': { lock: () => WithLock(({ data }: LockKeyContext) => keyOf(data)) },
  'function that logs': { lock: () => WithLock(keyThatLogs) },
  'locked provider': { body: (orders, message) => orders.lockedWork(message) },
  'locked provider in an Observable': { body: (orders, message) => defer(() => orders.lockedWork(message)) },
  service: { body: (orders, message) => orders.locks.withLock(keyOf(message), () => orders.work(message)) },
} satisfies Record<string, Kind>;

const UNLOCKED = {
  returns: { body: () => 'done' },
  'ends empty': { body: () => EMPTY },
  fails: { body: () => Promise.reject(new Error('The handler has failed.')) },
} satisfies Record<string, Kind>;

const NEIGHBOURS = {
  none: [],
  guard: [UseGuards({ canActivate: () => true })],
  interceptor: [UseInterceptors({ intercept: (_execution, next) => next.handle() })],
} satisfies Record<string, MethodDecorator[]>;

const namesOf = Object.keys as <Name extends string>(record: Record<Name, unknown>) => Name[];
export const LOCKED_KINDS = namesOf(LOCKED);
export const UNLOCKED_KINDS = namesOf(UNLOCKED);
export const NEIGHBOUR_KINDS = namesOf(NEIGHBOURS);

export interface Handler {
  readonly kind: keyof typeof LOCKED | keyof typeof UNLOCKED;
  readonly neighbour?: keyof typeof NEIGHBOURS;
  readonly isRequestScoped?: boolean;
}

export const isLocked = ({ kind }: Handler): boolean => kind in LOCKED;

/** @param route - such as `EventPattern('paid')`. */
export function classWith(handler: Handler, route: MethodDecorator, payload: ParameterDecorator): Type {
  const { kind, neighbour = 'none', isRequestScoped = false } = handler;
  const { lock, body = (orders, message) => orders.work(message) }: Kind = { ...LOCKED, ...UNLOCKED }[kind];

  @Controller({ scope: isRequestScoped ? Scope.REQUEST : Scope.DEFAULT })
  class Handlers {
    constructor(@Inject(Orders) private readonly orders: Orders) {}

    async handle(@payload message: Message): Promise<unknown> {
      return body(this.orders, message);
    }
  }
  const locks = lock === undefined ? [] : [lock() as MethodDecorator];
  applyDecorators(Handlers.prototype, 'handle', [route, ...NEIGHBOURS[neighbour], ...locks]);
  return Handlers;
}
