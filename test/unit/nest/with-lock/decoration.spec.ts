import { describe, expect, it } from '@jest/globals';
import { WithLock, type WithLockOptions } from '../../../../lib/index.js';
import { lockedMethodsOf } from '../../../../lib/nest/with-lock/method/locked-method.js';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { refusalOf } from '../../../support/refusal.js';

/** Invalid values for the decorator's options. `lock-options.spec.ts` covers the options that all locks share. */
const OUT_OF_RANGE: Record<string, readonly unknown[]> = {
  ttl: [99],
  onBusy: ['wait', true, null, {}],
  onBackendError: ['continue', () => 1, null],
  onLost: ['throw', true, null],
  until: ['end', null],
  name: ['', 1, null],
};

function decorate(...args: Parameters<typeof WithLock>): void {
  class Shop {
    async order(): Promise<void> {}
  }
  applyDecorators(Shop.prototype, 'order', [WithLock(...args) as MethodDecorator]);
}

describe('@WithLock()', () => {
  it.each(Object.entries(OUT_OF_RANGE).flatMap(([option, values]) => values.map((value) => ({ option, value }))))(
    'rejects the option $option: $value at once, and names it and the method',
    ({ option, value }) => {
      const error = refusalOf(() => decorate('key', { [option]: value }));
      expect(error.option).toBe(option);
      expect(error.message).toMatch(/pass.*@WithLock\(\) on Shop\.order/u);
    },
  );

  it('names an unknown option without its value, which may be a password', () => {
    const { message } = refusalOf(() => decorate('key', { password: 'hunter2' } as WithLockOptions));
    expect(message).toMatch(/Unknown option "password".*ttl.*onBusy.*Shop\.order/u);
    expect(message).not.toContain('hunter2');
  });

  it.each([undefined, '', 7, [], ['a', ''], '{id}', 'a\nb', Symbol('key')])('rejects the key %p', (key) => {
    expect(refusalOf(() => decorate(key as string)).option).toBe('key');
  });

  it('rejects anything but an instance method, and names it', () => {
    class Shop {
      static refund(): Promise<void> {
        return Promise.resolve();
      }

      declare stock: number;

      get total(): number {
        return 1;
      }

      set price(_: number) {
        throw new Error('not to be called');
      }

      async order(_id: string): Promise<void> {}
    }
    const lock = WithLock('key') as (...args: unknown[]) => unknown;
    const values = Object.create(Shop.prototype, { text: { value: 'text', configurable: true } }) as object;
    const cases: [string, () => unknown][] = [
      ['Shop', () => lock(Shop)],
      ['Shop.refund', () => applyDecorators(Shop, 'refund', [lock])],
      ['Shop.stock', () => lock(Shop.prototype, 'stock')],
      ['Shop.total', () => applyDecorators(Shop.prototype, 'total', [lock])],
      ['Shop.price', () => applyDecorators(Shop.prototype, 'price', [lock])],
      ['Shop.text', () => applyDecorators(values, 'text', [lock])],
      ['Shop.order', () => lock(Shop.prototype, 'order', 0)],
      // These are the arguments that a standard (TC39) decorator gets.
      ['order.order', () => lock(Shop.prototype.order, { kind: 'method', name: 'order', static: false })],
    ];
    for (const [name, decorate] of cases)
      expect(refusalOf(decorate).message).toMatch(new RegExp(`cannot lock ${name}\\. Put it on an instance method`));
  });

  it('throws if it is used without parentheses, and shows how to write it', () => {
    class Shop {
      async order(): Promise<void> {}
    }
    expect(refusalOf(() => applyDecorators(Shop.prototype, 'order', [WithLock as never])).message).toContain(
      "as in @WithLock('order:{0}')",
    );
  });

  it.each<[args: unknown[], why: RegExp]>([
    [[], /"key" is missing: pass a template, as in @WithLock/],
    [[{ ttl: 1_000 }], /"key" is an object: pass a template.*; options come after it/],
    [['order', 'item'], /"options" is "item": pass an object/],
  ])('rejects the arguments %j, and explains their order', (args, why) => {
    expect(refusalOf(() => (decorate as (...args: unknown[]) => unknown)(...args)).message).toMatch(why);
  });

  it('keeps the name, the length, the properties and the metadata of the method', () => {
    class Shop {
      async order(_id: string, _amount: number): Promise<void> {}
    }
    const original = Shop.prototype.order;
    const symbol = Symbol('own');
    Object.assign(original, { [symbol]: 1, label: 'two' });
    Reflect.defineMetadata('before', { a: 1 }, original);
    applyDecorators(Shop.prototype, 'order', [
      WithLock('upper') as MethodDecorator,
      WithLock('lower') as MethodDecorator,
    ]);
    const { order } = Shop.prototype;
    expect(order).not.toBe(original);
    expect([order.name, order.length]).toEqual(['order', 2]);
    expect({ ...order }).toEqual({ [symbol]: 1, label: 'two' });
    expect(Reflect.getMetadata('before', order)).toEqual({ a: 1 });
    expect(Object.getOwnPropertyDescriptor(Shop.prototype, 'order')).toMatchObject({
      writable: true,
      configurable: true,
      enumerable: false,
    });
    expect(lockedMethodsOf(order).map(({ keys, target }) => [keys.keysOf({} as never), target])).toEqual([
      ['upper', 'Shop.order'],
      ['lower', 'Shop.order'],
    ]);
    expect(lockedMethodsOf(original)).toEqual([]);
  });

  it('can name a method whose name is a symbol', async () => {
    const run = Symbol('run');
    class Shop {
      @WithLock('key')
      async [run](): Promise<void> {}
    }
    await expect(new Shop()[run]()).rejects.toThrow('Shop.Symbol(run)');
  });
});
