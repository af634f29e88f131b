import { describe, expect, it } from '@jest/globals';
import { callContext } from '../../../../../lib/nest/with-lock/key/key-context.js';
import { compileKey } from '../../../../../lib/nest/with-lock/key/key-template.js';

/** Like the `ObjectId` of bson, which keeps its bytes in several fields. */
class ObjectId {
  readonly #hex: string;
  readonly i0 = 1;
  readonly i1 = 2;

  constructor(hex: string) {
    this.#hex = hex;
  }

  toHexString(): string {
    return this.#hex;
  }

  toJSON(): string {
    return this.#hex;
  }
}

class OrderId {
  constructor(readonly value: string) {}

  toString(): string {
    return this.value;
  }
}

class Customer {
  constructor(
    readonly id: number,
    readonly name: string,
  ) {}

  toString(): string {
    return this.name;
  }
}

/** Like the documents of Mongoose: a record with a `toString()`. */
class Document {
  toJSON(): object {
    return { id: 1 };
  }

  toString(): string {
    return '{ id: 1 }';
  }
}

enum Size {
  Small = 1,
}

const keyOf = (value: unknown): unknown => compileKey('{0}').keysOf(callContext('Shop.order', [value]));

describe('the text of a value in a key', () => {
  it.each<[kind: string, value: unknown, text: string]>([
    ['a number of an enum', Size.Small, '1'],
    ['what ParseBoolPipe gives', true, 'true'],
    ['a bigint', 9_007_199_254_740_993n, '9007199254740993'],
    ['what ParseDatePipe gives', new Date(0), '1970-01-01T00:00:00.000Z'],
    ['an ObjectId', new ObjectId('6b2739f428237e5837ddf2ff'), '6b2739f428237e5837ddf2ff'],
    ['a URL', new URL('http://example.com/a b'), 'http://example.com/a%20b'],
    ['an object that wraps one value', new OrderId('o-1'), 'o-1'],
    ['a list of one item', ['7'], '7'],
  ])('is the same for %s as for the equivalent string', (_, value, text) => {
    expect(keyOf(value)).toBe(keyOf(text));
  });

  it('is made for each item of a list', () => {
    expect(keyOf([new Date(0), 7, true, 'a b'])).toEqual([keyOf(new Date(0)), '7', 'true', 'a%20b']);
  });

  it.each<[value: unknown, why: RegExp]>([
    [undefined, /is undefined, so the key cannot be built/],
    [null, /is null, so the key cannot be built/],
    ['', /is empty/],
    ['undefined', /is the string "undefined", which may come from a missing value/],
    [Infinity, /is Infinity, which is not a finite number/],
    [{ id: 7 }, /is an object, which cannot be part of a key\. Use one of its properties/],
    [new Customer(1, 'Ann'), /is an object of class Customer, .*Use one of its properties/],
    [new Document(), /of class Document/],
    [new Map([[1, 2]]), /of class Map/],
    [Buffer.from([255]), /of class Buffer/],
    [Uint8Array.of(1), /of class Uint8Array/],
    [new Error('7'), /of class Error/],
    [Object.create(null), /is an object,/],
    [{ toString: '7', toJSON: '7', constructor: { name: 'secret' } }, /is an object,/],
    [new Date(Number.NaN), /is an invalid Date/],
    [new OrderId(''), /is empty/],
    [[], /is empty/],
    [[''], /is empty/],
    [['a', undefined], /has an item that is undefined/],
    // oxlint-disable-next-line no-sparse-arrays -- as a program may make it
    [['a', , 'b'], /has an item that is undefined/],
    [['a', ''], /has an item that is empty/],
    [['a', ['b']], /has an item that is a nested list/],
    [[['a']], /is a nested list/],
    [['a', { id: 7 }], /has an item that is an object/],
    [Symbol('s'), /is Symbol\(s\)\. Pass a string/],
    ['\ud83c', /has half of a surrogate pair/],
    [`${'x'.repeat(600)}\ud83c`, /has half of a surrogate pair/],
    [() => 7, /is a function\. Pass a string/],
  ])('is not made of %p, and the error says why', (value, why) => {
    expect(() => keyOf(value)).toThrow(why);
    expect(() => keyOf(value)).toThrow(/^\{0\} in the key of Shop\.order /);
  });
});
