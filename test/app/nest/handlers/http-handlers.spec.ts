import { afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import {
  Controller,
  Get,
  Injectable,
  Param,
  ParseIntPipe,
  Res,
  UseInterceptors,
  type CallHandler,
  type NestInterceptor,
} from '@nestjs/common';
import { CurrentLock, RedisLockService, WithLock, type Lock, type LockKeyContext } from 'nestjs-redis-lock';
import { mergeMap, of, type Observable } from 'rxjs';
import { Checkpoint } from '../../../support/checkpoint.js';
import { deferred } from '../../../support/deferred.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { untilWaiting } from '../../../support/until-waiting.js';

const stage = { work: new Checkpoint(), answered: deferred(), later: [] as Promise<unknown>[], computed: 0 };

const idle: NestInterceptor = { intercept: (_, next) => next.handle() };

function ofOrder({ args, params }: LockKeyContext<[number]>): string {
  stage.computed += 1;
  return params.kind === 'raw' ? `raw:${params.id}` : `order:${args[0]}`;
}

@Controller()
class OrderController {
  constructor(private readonly locks: RedisLockService) {}

  @Get('work/:id')
  @WithLock('order:{0}')
  async work(@Param('id', ParseIntPipe) id: number): Promise<object> {
    await stage.work.pass();
    return { id };
  }

  @Get('raw/:id')
  @WithLock('order:{params.id}')
  async raw(@CurrentLock() lock: Lock, @Param('id', ParseIntPipe) _id: number): Promise<object> {
    return { key: lock.key, isHeld: lock.isHeld, isSame: this.locks.current() === lock };
  }

  @Get('raw-above/:id')
  @WithLock('upper:{params.id}')
  @WithLock('lower:{0}')
  async rawAbove(@Param('id', ParseIntPipe) _id: number, @CurrentLock() lock: Lock): Promise<object> {
    return [lock.key, this.locks.current('upper:01')?.isHeld, this.locks.current('lower:1')?.isHeld];
  }

  @Get('function/:kind/:id')
  @WithLock(ofOrder)
  async byFunction(@Param('id', ParseIntPipe) _id: number): Promise<unknown> {
    return this.locks.current()?.key;
  }

  @Get('again')
  @WithLock('again')
  async again(): Promise<string | undefined> {
    if (stage.later.length === 0) stage.later.push(stage.answered.promise.then(() => this.again()));
    return this.locks.current()?.key;
  }

  /** Order 1 calls the method for order 2 while its Observable emits. Both calls report which orders are locked. */
  @Get('last/:id')
  @WithLock('order:{0}')
  async last(@Param('id', ParseIntPipe) id: number): Promise<unknown> {
    if (id === 2) return this.#held();
    return of(id).pipe(mergeMap(async () => ({ within: await this.last(2), after: this.#held() })));
  }

  @Get('beneath/:id')
  @UseInterceptors(idle)
  @WithLock('order:{0}')
  async beneath(@Param('id', ParseIntPipe) id: number): Promise<unknown> {
    if (id === 2) return this.#held();
    return of(id).pipe(mergeMap(async () => ({ within: await this.beneath(2), after: this.#held() })));
  }

  @Get('bare')
  async bare(@CurrentLock() _lock: Lock): Promise<void> {}

  #held(): readonly boolean[] {
    return [1, 2].map((order) => this.locks.current(`order:${order}`)?.isHeld === true);
  }
}

describe.each(PLATFORMS)('a handler with @WithLock() on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [OrderController] });
  });

  afterEach(async () => {
    expect(await http.takenKeys()).toEqual([]);
    Object.assign(stage, { work: new Checkpoint(), computed: 0 });
  });

  const get = (path: string): Promise<Response> => fetch(`${http.url}/${path}`);
  const read = async (path: string): Promise<unknown> => (await get(path)).json();

  it('runs one call per key at a time, also if clients spell the value differently', async () => {
    const answers = ['1', '01', '001', '%31', '0001'].map((spelling) => read(`work/${spelling}`));
    await untilWaiting(http.locks, 'order:1', 4);
    const other = read('work/2');
    await stage.work.arrived(2);
    expect(await http.takenKeys()).toEqual(['order:1', 'order:2']);
    stage.work.open();
    expect(await Promise.all([...answers, other])).toEqual([...Array(5).fill({ id: 1 }), { id: 2 }]);
    expect(stage.work.mostInside).toBe(2);
  });

  it('gets the lock of its lowest decorator from @CurrentLock()', async () => {
    expect(await read('raw/07')).toEqual({ key: 'order:07', isHeld: true, isSame: true });
    expect(await read('raw-above/01')).toEqual(['lower:1', true, true]);
  });

  it('takes no lower lock while it waits for the upper one', async () => {
    const release = await http.takeAsStranger('upper:1');
    const answer = get('raw-above/1');
    await untilWaiting(http.locks, 'upper:1');
    expect(await http.takenKeys()).toEqual(['upper:1']);
    await release();
    expect((await answer).status).toBe(200);
  });

  it('releases the lock when a pipe of its parameters fails', async () => {
    expect((await get('raw/seven')).status).toBe(400);
  });

  it.each([
    { kind: 'piped', key: 'order:7', computed: 2 },
    { kind: 'raw', key: 'raw:07', computed: 1 },
  ])(
    'calls a key function a second time, after the pipes, only if it reads args ($kind)',
    async ({ kind, key, computed }) => {
      expect(await (await get(`function/${kind}/07`)).text()).toBe(key);
      expect(stage.computed).toBe(computed);
    },
  );

  it('takes another lock if it calls itself after its response was sent', async () => {
    Object.assign(stage, { answered: deferred(), later: [] });
    expect(await (await get('again')).text()).toBe('again');
    stage.answered.resolve();
    expect(await Promise.all(stage.later)).toEqual(['again']);
  });

  it('takes another lock if it calls itself for another key while its Observable emits', async () => {
    for (const path of ['last', 'beneath'])
      expect(await read(`${path}/1`)).toEqual({ within: [true, true], after: [true, false] });
  });

  it('is named in the error if it has @CurrentLock() but no @WithLock()', async () => {
    expect((await get('bare')).status).toBe(500);
    expect(http.log.at('error').join('\n')).toMatch(
      /OrderController\.bare uses @CurrentLock\(\) but has no @WithLock\(\)/,
    );
  });
});

/** Responds with whether the lock is free at the moment when Nest gets the result. */
@Injectable()
class ReportLock implements NestInterceptor {
  constructor(private readonly locks: RedisLockService) {}

  intercept(_: unknown, next: CallHandler): Observable<object> {
    return next.handle().pipe(mergeMap(async () => ({ isFree: (await this.locks.inspect('it')) === null })));
  }
}

@Controller()
@UseInterceptors(ReportLock)
class ResultController {
  @Get('plain')
  @WithLock('it')
  async plain(): Promise<string> {
    return 'done';
  }

  @Get('passthrough')
  @WithLock('it')
  async passthrough(@Res({ passthrough: true }) _response: unknown): Promise<string> {
    return 'done';
  }
}

it.each(['plain', 'passthrough'])("a %s handler's lock is free before its client gets the response", async (path) => {
  const app = await startHttpApp({ controllers: [ResultController] });

  expect(await (await fetch(`${app.url}/${path}`)).json()).toEqual({ isFree: true });
});
