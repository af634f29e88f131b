import { beforeEach, describe, expect, it } from '@jest/globals';
import { Controller, Get, Injectable, Param, Scope, SetMetadata, UseGuards, type Type } from '@nestjs/common';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { WithLock } from 'nestjs-redis-lock';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { startHttpApp } from '../../../support/http-app.js';
import { trace, wrapping } from '../../../support/neighbours.js';
import { startContext } from '../../../support/nest-context.js';

it('the metadata of a method is the same on the original and its replacement, whichever it was written to', async () => {
  const originals: object[] = [];
  const keep: MethodDecorator = (_target, _key, { value }) => void originals.push(value as object);

  @Injectable()
  class Orders {
    @SetMetadata('above', 'written')
    @WithLock('upper')
    @WithLock('lower')
    @SetMetadata('below', 'written')
    @keep
    async pay(): Promise<void> {}

    onModuleInit(): void {
      Reflect.defineMetadata('in a hook', 'written', originals[0] as object);
    }
  }
  Reflect.defineMetadata('later', 'written', originals[0] as object);
  await startContext({ providers: [Orders] });
  for (const method of [Orders.prototype.pay, originals[0] as object])
    for (const key of ['above', 'below', 'later', 'in a hook'])
      expect([key, Reflect.getMetadata(key, method)]).toEqual([key, 'written']);
});

it('metadata that is written twice has the value of the upper decorator, or else the latest one', async () => {
  let original!: object;
  const keep: MethodDecorator = (_target, _key, { value }) => void (original = value as object);

  @Injectable()
  class Orders {
    @SetMetadata('upper', 'above')
    @WithLock('order')
    @SetMetadata('upper', 'below')
    @SetMetadata('latest', 'first')
    @keep
    async pay(): Promise<void> {}
  }
  Reflect.defineMetadata('latest', 'second', original);
  await startContext({ providers: [Orders] });

  const values = ['upper', 'latest'].map((key) => Reflect.getOwnMetadata(key, Orders.prototype.pay));
  expect(values).toEqual(['above', 'second']);
});

// A decorator above the lock wraps the method in a Proxy, and copies no metadata.

let seen: unknown[];
beforeEach(() => void (seen = []));

function proxyOf<T extends (...args: any[]) => unknown>(method: T): T {
  return new Proxy(method, { apply: (_, self, args) => (seen.push(args), method.apply(self, args)) });
}

const proxied: MethodDecorator = (_target, _key, descriptor: PropertyDescriptor) => {
  descriptor.value = proxyOf(descriptor.value);
};

/** A guard that refuses requests whose `id` is `name`. It is a class, so Nest has to find it in its first scan. */
const guard = (name: string): MethodDecorator =>
  UseGuards(
    class {
      canActivate(execution: any): boolean {
        seen.push(name);
        return execution.switchToHttp().getRequest().params.id !== name;
      }
    },
  );

const route = Get(':id');
const lock = (name = 'account'): MethodDecorator => WithLock(`${name}:{0}`) as MethodDecorator;

function accountsWith(...decorators: MethodDecorator[]): Type<{ remove(id: string): Promise<string> }> {
  @Controller()
  class Accounts {
    readonly #verb = 'removed';

    async remove(@Param('id') id: string): Promise<string> {
      return `${this.#verb} ${id}`;
    }
  }
  applyDecorators(Accounts.prototype, 'remove', decorators);
  return Accounts;
}

describe('a guard below the lock runs once, and the Proxy gets no hidden argument', () => {
  async function expectGuarded(type: Type, steps: readonly unknown[]): Promise<void> {
    const { url } = await startHttpApp({ controllers: [type] });
    expect(await (await fetch(`${url}/7`)).text()).toBe('removed 7');
    expect(seen).toEqual(steps);
    expect((await fetch(`${url}/low`)).status).toBe(403);
  }

  it.each<[string, MethodDecorator[], unknown[]]>([
    ['below the route', [route, proxied, lock()], [['7']]],
    ['above the route', [proxied, lock(), route], [['7']]],
    ['below another guard', [route, guard('high'), proxied, lock()], ['high', ['7']]],
    ['below another Proxy', [route, proxied, proxied, lock()], [['7'], ['7']]],
    ['below a function that copies', [route, wrapping((call, args) => call(args)), proxied, lock()], [['7']]],
    ['between two locks', [route, lock('upper'), proxied, lock()], [['7']]],
    ['above two locks', [route, proxied, lock('upper'), guard('middle'), lock()], ['middle', ['7']]],
  ])('with the Proxy %s', (_, above, steps) => expectGuarded(accountsWith(...above, guard('low')), ['low', ...steps]));

  it('in a subclass', async () => {
    @Controller()
    class Heir extends accountsWith(route, proxied, lock(), guard('low')) {}
    await expectGuarded(Heir, ['low', ['7']]);
  });

  describe.each([
    ['a singleton', Scope.DEFAULT],
    ['a request-scoped controller', Scope.REQUEST],
  ])('in %s', (_scope, scope) => {
    it.each<[string, (method: any, self: object) => any, unknown[]]>([
      ['wraps the method', proxyOf, [['7']]],
      ['binds the method', (method, self) => method.bind(self), []],
      ['binds the method twice', (method, self) => method.bind(self).bind(self), []],
    ])('if the constructor %s', async (_, wrap, steps) => {
      @Controller({ scope })
      class Heir extends accountsWith(route, lock(), guard('low')) {
        constructor() {
          super();
          this.remove = wrap(this.remove, this);
        }
      }
      await expectGuarded(Heir, ['low', ...steps]);
    });
  });
});

it('a bound handler of a request-scoped controller gets a guard that is added after its first request', async () => {
  const Accounts = accountsWith(route, lock());
  @Controller({ scope: Scope.REQUEST })
  class Heir extends Accounts {
    constructor() {
      super();
      this.remove = this.remove.bind(this);
    }
  }
  const { url } = await startHttpApp({ controllers: [Heir] });
  expect((await fetch(`${url}/7`)).status).toBe(200);

  applyDecorators(Accounts.prototype, 'remove', [UseGuards({ canActivate: () => false })]);
  expect((await fetch(`${url}/7`)).status).toBe(403);
});

it.each<[string, (key: unknown, inner: object, outer: object) => boolean]>([
  ['the metadata which it lacks', (key, _, outer) => !Reflect.hasMetadata(key, outer)],
  ['the metadata without a value', (key, _, outer) => !Reflect.getMetadata(key, outer)],
  ['other values', (key, inner, outer) => Reflect.getMetadata(key, inner) !== Reflect.getMetadata(key, outer)],
  ['symbols', (key) => typeof key === 'symbol'],
  ['strings', (key) => typeof key === 'string'],
])('a Proxy that only copies %s keeps the guards on both sides of the lock', async (_, isCopied) => {
  const careful: MethodDecorator = (_target, _key, descriptor: PropertyDescriptor) => {
    const [inner, outer] = [descriptor.value, proxyOf(descriptor.value)];
    const missing = Reflect.getMetadataKeys(inner).filter((key) => isCopied(key, inner, outer));
    for (const key of missing) Reflect.defineMetadata(key, Reflect.getMetadata(key, inner), outer);
    descriptor.value = outer;
  };

  const { url } = await startHttpApp({
    controllers: [accountsWith(route, careful, guard('high'), lock(), guard('low'))],
  });
  for (const id of ['high', 'low']) expect((await fetch(`${url}/${id}`)).status).toBe(403);
});

describe('metadata that a decorator above the lock deletes', () => {
  const without =
    (key: string): MethodDecorator =>
    (_target, _key, { value }) =>
      void Reflect.deleteMetadata(key, value as object);
  const off = without('path');
  const copying = (by: 'function' | 'Proxy'): MethodDecorator => wrapping((call, args) => call(args), by);

  it.each<[string, MethodDecorator[]]>([
    ['right above the lock', [off, lock()]],
    ['above two locks', [off, lock('upper'), lock()]],
    ['between two locks', [lock('upper'), off, lock()]],
    ['below a Proxy', [proxied, off, lock()]],
    ['below a function that copies', [copying('function'), off, lock()]],
    ['below a Proxy that copies', [copying('Proxy'), off, lock()]],
    ['above a function that copies', [off, copying('function'), lock()]],
    ['above a Proxy that copies', [off, copying('Proxy'), lock()]],
  ])('takes the route away if it is %s', async (_, above) => {
    const { url } = await startHttpApp({ controllers: [accountsWith(...above, route)] });
    expect((await fetch(`${url}/7`)).status).toBe(404);
  });

  it('does not come back when a decorator further up extends it', async () => {
    const type = accountsWith(route, guard('high'), without('__guards__'), lock(), guard('low'));
    const { url } = await startHttpApp({ controllers: [type] });
    await fetch(`${url}/7`);
    expect(seen).toEqual(['high']);
  });
});

it('a list that is set above the Proxy replaces the one below it', async () => {
  const type = accountsWith(SetMetadata('roles', ['admin']), proxied, lock(), SetMetadata('roles', ['guest']));
  await startContext({ providers: [type] });
  expect(Reflect.getMetadata('roles', type.prototype.remove)).toEqual(['admin']);
});

it('a provider from a factory gets the events of both sides of the Proxy', async () => {
  @Injectable()
  class Mail {
    @OnEvent('above')
    @proxied
    @WithLock('mail')
    @OnEvent('below')
    async send(): Promise<string> {
      return 'sent';
    }
  }
  const providers = [{ provide: Mail, useFactory: () => new Mail() }];
  const { app } = await startContext({ imports: [EventEmitterModule.forRoot()], providers });

  for (const event of ['above', 'below']) expect(await app.get(EventEmitter2).emitAsync(event)).toEqual(['sent']);
});

const mimicking: MethodDecorator = (target, key, descriptor: PropertyDescriptor) => {
  const prototype = Object.getPrototypeOf(descriptor.value);
  wrapping((call, args) => call(args))(target, key, descriptor);
  Object.setPrototypeOf(descriptor.value, prototype);
};

it.each([
  ['a Proxy', proxied],
  ['a function with its prototype', mimicking],
])(
  'below %s, a method that is loaded after the start can read its private members under a tracer',
  async (_, wrapper) => {
    await startContext({});
    const Accounts = await Promise.resolve(accountsWith(wrapper, lock()));
    expect(await (trace(new Accounts()) as InstanceType<typeof Accounts>).remove('7')).toBe('removed 7');
  },
);

it('a method that a decorator has frozen can be locked', async () => {
  const type = accountsWith(proxied, lock(), (_target, _key, { value }) => void Object.freeze(value));
  const { app } = await startContext({ providers: [type] });
  expect(await app.get(type).remove('7')).toBe('removed 7');
});
