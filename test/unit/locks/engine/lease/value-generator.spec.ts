import { describe, expect, it } from '@jest/globals';
import { ValueGenerator, parseOwner } from '../../../../../lib/locks/engine/lease/value-generator.js';

describe('owner tokens', () => {
  it('are readable and unique', () => {
    const one = new ValueGenerator();
    const other = new ValueGenerator();
    const values = Array.from({ length: 1_000 }, () => [one.next(undefined), other.next(undefined)]).flat();
    expect(new Set(values).size).toBe(2_000);
    expect(values[0]).toMatch(new RegExp(`^[A-Za-z0-9._-]+:${process.pid}:[a-z0-9]+#1$`));
  });

  it.each([undefined, '', 'text', 'text with spaces ', 'host:1:a:b', '日本'])('contain the metadata %p', (metadata) => {
    const value = new ValueGenerator().next({ metadata });
    expect(parseOwner(value)).toEqual({ owner: value.split(' ')[0], metadata });
  });

  it.each(['plain', 'a:b', 'host:pid:instance:1', ' ', '', 'with space', '{"json":1}'])(
    'that another program has written, such as %p, are read whole as the owner',
    (value) => {
      expect(parseOwner(value)).toEqual({ owner: value, metadata: undefined });
    },
  );
});
