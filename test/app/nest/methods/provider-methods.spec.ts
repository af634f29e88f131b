import { beforeAll, describe, expect, it } from '@jest/globals';
import { Injectable, Scope } from '@nestjs/common';
import { RedisLockOptionsError, RedisLockService, WithLock } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { startContext, type NestContext } from '../../../support/nest-context.js';

@Injectable()
class OrderService {
  constructor(private readonly locks: RedisLockService) {}

  @WithLock(({ args: [a, b], target, transport }) => `${target}:${transport}:${a + b}`)
  async byFunction(_a: number, _b: number): Promise<string | undefined> {
    return this.locks.current()?.key;
  }

  @WithLock((context) =>
    Object.values({ ...context })
      .flat()
      .filter(Boolean)
      .join(':'),
  )
  async bySpread(_id: string): Promise<string | undefined> {
    return this.locks.current()?.key;
  }

  // @ts-expect-error -- only the compiler refuses it, so JavaScript can do it
  @WithLock('sync')
  sync(): string {
    return 'done';
  }

  @WithLock('busy', { wait: 0 })
  async busy(): Promise<string> {
    return 'ran';
  }

  @WithLock('busy', { wait: 0, onBusy: 'skip' })
  async skip(): Promise<string> {
    return 'ran';
  }

  @WithLock('busy', { wait: 0, onBusy: ({ error, args }) => `${error.code} ${args.join()}` })
  async instead(_a: number, _b: number): Promise<string> {
    return 'ran';
  }

  @WithLock('lost', { onLost: 'reject' })
  async lost(): Promise<string> {
    await this.locks.forceRelease('lost');
    return 'ran';
  }

  @WithLock('order:{data.id}')
  async fromMessage(): Promise<void> {}

  @WithLock('upper:{0}')
  @WithLock('lower:{0}')
  async two(id: string): Promise<string> {
    this.locks.assertLocked(`upper:${id}`);
    return String(this.locks.current()?.key);
  }
}

@Injectable()
class Base {
  constructor(protected readonly locks: RedisLockService) {}

  @WithLock('base')
  async run(): Promise<unknown> {
    return this.locks.current('base')?.isHeld;
  }

  async delegate(): Promise<unknown> {
    return this.run();
  }
}

@Injectable()
class Inheriting extends Base {}

@Injectable()
class Overriding extends Base {
  @WithLock('override')
  override async run(): Promise<unknown> {
    return [this.locks.current('override')?.isHeld, await super.run()];
  }
}

@Injectable({ scope: Scope.REQUEST })
class OfRequest extends Base {}

@Injectable({ scope: Scope.TRANSIENT })
class Transient extends Base {}

/** Nest calls the method when it starts the app. */
@Injectable()
class Starter {
  isLocked: boolean | undefined;

  constructor(private readonly locks: RedisLockService) {}

  @WithLock('start')
  async onModuleInit(): Promise<void> {
    this.isLocked = this.locks.current()?.isHeld;
  }
}

describe('a method of a provider with @WithLock()', () => {
  let nest: NestContext;
  let service: OrderService;

  beforeAll(async () => {
    nest = await startContext({
      providers: [OrderService, Inheriting, Overriding, OfRequest, Transient, Starter],
    });
    service = nest.app.get(OrderService);
  });

  it.each([
    [Inheriting, true],
    [Overriding, [true, true]],
    [OfRequest, true],
    [Transient, true],
  ])('is locked if its class is %p, also when the instance calls it itself', async (type, isLocked) => {
    const instance: Base = await nest.app.resolve(type);
    expect([await instance.run(), await instance.delegate()]).toEqual([isLocked, isLocked]);
  });

  it('is locked when Nest calls it as a hook at the start', () => {
    expect(nest.app.get(Starter).isLocked).toBe(true);
  });

  it('passes arguments, target and transport to a key function', async () => {
    expect(await service.byFunction(1, 2)).toBe('OrderService.byFunction:call:3');
    expect(await service.bySpread('a')).toBe('call:OrderService.bySpread:a');
  });

  it('takes two locks in the order in which they are written', async () => {
    expect(await service.two('1')).toBe('lower:1');
    const lower = await nest.locks.acquire('lower:2');
    const call = service.two('2');
    await eventually(async () => (await nest.locks.inspect('upper:2')) !== null);
    await lower.release();
    expect(await call).toBe('lower:2');
  });

  it('fails with an explanation if it does not return a promise', async () => {
    const error = await Promise.resolve(service.sync()).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(RedisLockOptionsError);
    expect(String(error)).toMatch(/OrderService\.sync.*instead of a promise/);
    expect(await nest.locks.inspect('sync')).toBeNull();
  });

  it('returns the result of an onBusy function if the lock is taken', async () => {
    const lock = await nest.locks.acquire('busy');
    expect(await service.instead(1, 2)).toBe('LOCK_NOT_ACQUIRED 1,2');
    await lock.release();
    expect(await service.instead(1, 2)).toBe('ran');
  });

  it("throws after a loss, with onLost: 'reject'", async () => {
    await expect(service.lost()).rejects.toMatchObject({ code: 'LOCK_LOST' });
  });

  it("is skipped after a shutdown with onBusy: 'skip', because its timer cannot handle an error", async () => {
    const { app } = await startContext({ providers: [OrderService] });
    await app.close();
    expect(await app.get(OrderService).skip()).toBeUndefined();
    await expect(app.get(OrderService).busy()).rejects.toMatchObject({ code: 'LOCK_CLOSED' });
  });

  it('cannot use a part of a message in its key', async () => {
    await expect(service.fromMessage()).rejects.toThrow(/OrderService\.fromMessage uses \{data\.id\}.*\{0\}/);
  });

  it('fails with an explanation if it is called without its instance', async () => {
    const { busy } = service;
    await expect(busy.call(undefined as never)).rejects.toThrow(/OrderService\.busy.*Call it on its instance/);
  });
});
