import { describe, expect, it } from '@jest/globals';
import { LockKeyError } from '../../../../../lib/api/errors/lock-key.error.js';
import { RedisLockOptionsError } from '../../../../../lib/api/errors/redis-lock-options.error.js';
import type { LockKeyContext } from '../../../../../lib/index.js';
import { compileKey, KeyTemplate, type Key } from '../../../../../lib/nest/with-lock/key/key-template.js';

type Transport = LockKeyContext['transport'];

function contextOf(transport: Transport, values: Partial<LockKeyContext> = {}): LockKeyContext {
  return { target: 'Shop.order', args: [], transport, ...values } as unknown as LockKeyContext;
}

function keyOf(template: string | string[], ...args: unknown[]): Key {
  return compileKey(template).keysOf(contextOf('call', { args }));
}

const REQUEST = {
  params: { id: '7' },
  query: { page: '2' },
  body: { items: [{ sku: 'a' }], count: 3, isGift: false },
  headers: { 'x-tenant': 'acme' },
  user: { id: 12n },
  ip: '::1',
};

describe('a key template', () => {
  it.each([
    ['static', 'static'],
    ['order:{params.id}', 'order:7'],
    ['{query.page}/{params.id}!', '2/7!'],
    ['{body.items.0.sku}-{body.count}-{body.isGift}', 'a-3-false'],
    ['{headers.X-Tenant}', 'acme'],
    ['{user.id}', '12'],
    ['from {ip}', 'from %3A%3A1'],
  ])('%s makes the key %s for a request', (template, key) => {
    expect(compileKey(template).keysOf(contextOf('http', REQUEST))).toBe(key);
  });

  it.each<[Transport, string, Partial<LockKeyContext>]>([
    ['rpc', '{data}', { data: 7 }],
    ['ws', '{data.id}', { data: { id: '7' } }],
    ['graphql', '{args.id}', { data: { id: 7 } }],
    ['call', '{1.id}', { args: ['x', { id: 7 }] }],
    ['call', '{0.0}', { args: [[7]] }],
    ['graphql', '{1.id}', { args: ['x', { id: 7 }] }],
  ])("for a call by %s, %s makes the key '7'", (transport, template, values) => {
    expect(compileKey(template).keysOf(contextOf(transport, values))).toBe('7');
  });

  it.each<[Transport, string]>([
    ['call', '{params.id}'],
    ['http', '{data.id}'],
    ['rpc', '{params.id}'],
    ['ws', '{body.id}'],
    ['graphql', '{data.id}'],
  ])('for a call by %s, %s is rejected, even if there is such a value', (transport, template) => {
    const everything = { ...REQUEST, data: { id: '1' }, args: [{ id: '1' }, { id: '1' }] };
    expect(() => compileKey(template).keysOf(contextOf(transport, everything))).toThrow(RedisLockOptionsError);
    expect(() => compileKey(template).keysOf(contextOf(transport, everything))).toThrow(/Shop\.order/);
  });

  it.each<[Transport, string, Partial<LockKeyContext>]>([
    ['http', '{query.id}', { query: { id: ['7', '8'] } }],
    ['http', '{body.id}', { body: { id: ['7', '8'] } }],
    ['rpc', '{data}', { data: ['7', '8'] }],
    ['graphql', '{args.id}', { data: { id: ['7', '8'] } }],
  ])('a list from a client gives a key for each item, by %s for %s', (transport, template, values) => {
    expect(compileKey(template).keysOf(contextOf(transport, values))).toEqual(['7', '8']);
  });

  it('two lists give a key for each combination', () => {
    expect(keyOf('seat:{0}:{1}:{2}', ['A', 'B'], 'x', [1, 2])).toEqual([
      'seat:A:x:1',
      'seat:A:x:2',
      'seat:B:x:1',
      'seat:B:x:2',
    ]);
  });

  it.each<[string | string[], number[], boolean]>([
    ['a:{0}', [100], true],
    ['a:{0}', [101], false],
    ['a:{0}', [1_000_000], false],
    ['a:{0}:{1}', [10, 10], true],
    ['a:{0}:{1}', [10, 11], false],
    [['a:{0}', 'b'], [99], true],
    [['a:{0}', 'b'], [100], false],
    [['a:{0}', 'b:{1}'], [50, 51], false],
  ])('%p with lists of %p items is within the limit: %s', (template, lengths, isWithin) => {
    const build = () => keyOf(template, ...lengths.map((length) => Array.from({ length }, (_, index) => index)));
    if (isWithin) expect(build()).toHaveLength(100);
    else expect(build).toThrow(LockKeyError);
  });

  it.each(['{0.a.b}', '{0.length}', '{0.constructor}', '{0.__proto__}', '{0.toString}', '{1}', '{99}'])(
    '%s of a string is rejected',
    (template) => {
      expect(() => keyOf(template, 'text')).toThrow(LockKeyError);
      expect(() => keyOf(template, { text: 1 })).toThrow(LockKeyError);
    },
  );

  it.each(
    [
      [0, '0'],
      [-0, '0'],
      [9_007_199_254_740_993n, '9007199254740993'],
      ['a\nb', 'a%0Ab'],
      ['a b', 'a%20b'],
      ['a\u00a0b', 'a%C2%A0b'],
      ['{tag}', '%7Btag%7D'],
      ['50%', '50%25'],
      ['a#b', 'a%23b'],
      ['Zoë 🎉', 'Zoë%20🎉'],
    ].map(([value, text]) => ({ value, text })),
  )('a part is written into the key as $text', ({ value, text }) => {
    expect(keyOf('{0}', value)).toBe(text);
  });

  it.each([
    ['512 bytes', 'x'.repeat(506), false],
    ['513 bytes', 'x'.repeat(507), true],
    ['300 characters with two bytes each', 'é'.repeat(300), true],
  ])('a key is hashed if it is too long: %s', (_, id, isHashed) => {
    const key = compileKey('order:{0}').keysOf(contextOf('call', { args: [id] })) as string;
    expect(Buffer.byteLength(key)).toBeLessThanOrEqual(512);
    expect(key.startsWith(`order:${id.slice(0, 20)}`)).toBe(true);
    expect(/#[0-9a-f]{64}$/.test(key)).toBe(isHashed);
    expect(compileKey('order:{0}').keysOf(contextOf('call', { args: [`${id}!`] }))).not.toBe(key);
  });

  it('the keys of a key function are also hashed if they are too long', () => {
    const [short, long] = compileKey(() => ['a', '🎉'.repeat(200)]).keysOf(contextOf('call')) as [string, string];
    expect(short).toBe('a');
    expect(long).toMatch(/^(🎉){32}%#[0-9a-f]{64}$/u);
  });

  it.each([undefined, null, 7, {}, [7], ['a', undefined]])('a key function must not return %p', (value) => {
    expect(() => compileKey(() => value as string).keysOf(contextOf('call'))).toThrow(LockKeyError);
    expect(() => compileKey(() => value as string).keysOf(contextOf('call'))).toThrow(/Shop\.order/);
  });

  it.each([
    ['', 'empty'],
    ['a{b', 'braces'],
    ['{params.id', 'braces'],
    ['{{params.id}}', 'braces'],
    ['{}', 'is not a path'],
    ['{params..id}', 'is not a path'],
    ['{params[0]}', 'is not a path'],
    ['{ params.id }', 'is not a path'],
    ['{id}', 'write {0}'],
    ['{__proto__.id}', 'write {0.id}'],
    ['{-1}', 'write {0}'],
    ['{params}', 'name a field'],
    ['{0}{1}', 'separator'],
    ['a:{params.id}{query.x}:b', 'separator'],
    ['{0}%{1}', 'separator'],
    ['{0}%3A{1}', 'separator'],
  ])('the template %p is rejected: %s', (template, why) => {
    expect(() => new KeyTemplate(template)).toThrow(RedisLockOptionsError);
    expect(() => new KeyTemplate(template)).toThrow(why);
  });

  it('accepts a template of 10,000 characters', () => {
    expect(() => compileKey('{0}:'.repeat(2_500))).not.toThrow();
  });

  it.each([
    ['just over the limit', 'x'.repeat(10_001)],
    ['with a huge path', `{0${'.a'.repeat(2 ** 20)}}`],
    ['with a huge unknown name', `{${'a'.repeat(2 ** 20)}}`],
  ])('rejects a template %s, with a short message', (_, template) => {
    expect(() => compileKey(['a', template])).toThrow(RedisLockOptionsError);
    expect(() => compileKey(template)).toThrow(/^.{1,100} characters; shorten it to at most 10000\.$/u);
  });
});

describe('a placeholder with "*"', () => {
  const [a, b] = [
    { sku: 'a', shelf: 1 },
    { sku: 'b:c', shelf: 2 },
  ];
  const orders = [
    { id: 7, items: [a, b] },
    { id: 8, items: [a] },
  ];

  it.each<[string, unknown, Key]>([
    ['sku:{0.items.*.sku}', { items: [a] }, 'sku:a'],
    ['sku:{0.items.*.sku}', { items: [a, b, a] }, ['sku:a', 'sku:b%3Ac', 'sku:a']],
    ['sku:{0.*.sku}', [a, b], ['sku:a', 'sku:b%3Ac']],
    ['sku:{0.*}', ['a', 'b'], ['sku:a', 'sku:b']],
    ['sku:{0.*.skus}', [{ skus: ['a', 'b'] }, { skus: ['c'] }], ['sku:a', 'sku:b', 'sku:c']],
    ['stock:{0.*.shelf}:{0.*.sku}', [a, b], ['stock:1:a', 'stock:2:b%3Ac']],
    ['line:{0.*.items.*.shelf}:{0.*.id}', orders, ['line:1:7', 'line:2:7', 'line:1:8']],
    ['m:{0.from.*}:{0.to.*}', { from: [1, 2], to: [3, 4] }, ['m:1:3', 'm:1:4', 'm:2:3', 'm:2:4']],
    ['file:{0.*}', { '*': 'a/b' }, 'file:a/b'],
  ])('%s locks each item of %j', (template, argument, keys) => {
    expect(keyOf(template, argument)).toEqual(keys);
  });

  it.each<[string, unknown]>([
    ['no list', undefined],
    ['an empty list', []],
    ['a string', 'ab'],
    ['one line', a],
    ['an object that imitates a list', { 0: a, length: 1 }],
    ['a line without the field', [a, {}]],
    ['a line that is null', [a, null]],
    ['a line that is a list', [[a]]],
    ['a field that is an object', [{ sku: a }]],
    ['a field that is an empty list', [a, { sku: [] }]],
    ['a field that is a nested list', [{ sku: [['a'], ['b']] }]],
  ])('rejects %s', (_, items) => {
    expect(() => keyOf('sku:{0.items.*.sku}', { items })).toThrow(LockKeyError);
  });

  it('counts the keys of all lists towards the limit, and each line once', () => {
    const lines = (length: number) => Array.from({ length }, () => a);

    expect(keyOf('stock:{0.*.shelf}:{0.*.sku}', lines(100))).toHaveLength(100);
    expect(keyOf('sku:{0.*.*.sku}', [lines(99), lines(1)])).toHaveLength(100);
    expect(() => keyOf('sku:{0.*.*.sku}', [lines(100), lines(1)])).toThrow(LockKeyError);
    expect(() => keyOf(['sku:{0.*.sku}', 'orders'], lines(100))).toThrow(LockKeyError);
  });

  it('refuses a huge list without reading its items', () => {
    const items = Object.assign([], { length: 1e9 });
    expect(() => keyOf('sku:{0.*.sku}', items)).toThrow('1000000000 items');
  });
});
