// oxlint-disable no-template-curly-in-string -- the mistake that is tested
import { describe, expect, it } from '@jest/globals';
import {
  foreignPlaceholderIn,
  placeholderInKey,
} from '../../../../../lib/nest/with-lock/diagnostics/placeholder-mistakes.js';

describe('a placeholder', () => {
  it.each([
    ['o:{0}', '{0}'],
    ['{42}:o:{0.id}', '{0.id}'],
    ['o:{1.name}:x', '{1.name}'],
    ['o:{body.id}', '{body.id}'],
    ['o:{params.slug}', '{params.slug}'],
    ['o:{headers.x-tenant}', '{headers.x-tenant}'],
    ['o:{ip}', '{ip}'],
    ['o:{id}', '{id}'],
    ['o:{lineItemId}', '{lineItemId}'],
    ['o:{order_id}', '{order_id}'],
    ['o:${id}', '${id}'],
    ['o:${name.trim()}', '${name.trim()}'],
    ['o/:id', ':id'],
    ['o/:orderId/items', ':orderId'],
    [':id', ':id'],
  ])('is found in the key %s', (key, placeholder) => {
    expect(placeholderInKey(key)).toBe(placeholder);
  });

  it.each([
    '{user:7}:cart',
    '{42}',
    'user:{1}:cart',
    '{orders}:7',
    '{paid}:7',
    '{data}:7',
    '{user.7}:cart',
    '{10.0.0.1}:rate',
    '{example.com}:crawl',
    '{V1StGXR8Z5jdHi6BmyId}:cart',
    'order:id',
    'a::b',
    'order::id',
    'dir:/tmp/:write',
    'price:$5',
  ])('is not found in the key %s', (key) => {
    expect(placeholderInKey(key)).toBeUndefined();
  });

  it.each([
    ['o/:id', ':id'],
    ['o/:slug/{0}', ':slug'],
    [':id', ':id'],
    ['o:{0}', undefined],
    ['o:{0}:id', undefined],
    ['o/:{0}', undefined],
    ['a::b', undefined],
  ])('of another syntax in the template %s is %s', (template, placeholder) => {
    expect(foreignPlaceholderIn(template)).toBe(placeholder);
  });
});
