import { randomUUID } from 'node:crypto';
import { beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { INestApplication } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import request from 'supertest';
import { Inventory } from '../../sample/demo/control/inventory.js';
import { StaleWriterError } from '../../sample/src/shop/stale-writer.error.js';
import { cleanUp } from '../support/clean-up.js';
import { startRedis } from '../support/redis-server.js';

// The app reads REDIS_URL when it is imported.
process.env.REDIS_URL = (await startRedis()).url;
const { AppModule } = await import('../../sample/src/app.module.js');
const { StockStore } = await import('../../sample/src/shop/stock-store.js');

type Store = Pick<InstanceType<typeof StockStore>, 'read' | 'write' | 'add'>;

/** Real tokens have 16 digits, and Lua prints only 14. These two only differ in the digits that Lua would drop. */
const OLDER = 1_795_294_127_768_359;
const NEWER = OLDER + 1;

let app: INestApplication;
let url: string;
let item: string;

beforeAll(async () => {
  app = (await Test.createTestingModule({ imports: [AppModule] }).compile()).createNestApplication();
  cleanUp(() => app.close());
  await app.listen(0, '127.0.0.1');
  url = await app.getUrl();
});

beforeEach(() => {
  item = randomUUID();
});

function storeOf(inventory: Inventory): Store {
  return {
    read: async (...args) => inventory.read(...args),
    write: async (itemId, stock, fencingToken) =>
      inventory.write(itemId, stock, { buyer: 1, shop: 'shop', fencingToken }),
    add: async (...args) => inventory.add(...args),
  };
}

// The demo replaces the app's store, so the two have to behave alike.
describe.each<[string, () => Store]>([
  ["the app's store", () => app.get(StockStore)],
  ["the demo's inventory", () => storeOf(new Inventory())],
])('%s', (_, open) => {
  it('adds each delivery of an item once', async () => {
    const store = open();
    expect(await store.read(item)).toBe(0);

    expect(await store.add(item, { id: 'stock', amount: 9 }, OLDER)).toBe(true);
    expect(await store.add(item, { id: 'fence', amount: 5 }, OLDER)).toBe(true);
    expect(await store.add(item, { id: 'stock', amount: 9 }, NEWER)).toBe(false);
    expect(await store.add(randomUUID(), { id: 'stock', amount: 9 }, OLDER)).toBe(true);

    expect(await store.read(item)).toBe(14);
  });

  it.each<[string, (store: Store) => Promise<unknown>]>([
    ['read', (store) => store.read(item, NEWER)],
    ['written', (store) => store.write(item, 2, NEWER)],
    ['delivered', (store) => store.add(item, { id: 'second', amount: 1 }, NEWER)],
  ])('refuses an older fencing token after a newer one has %s', async (_, useNewer) => {
    const store = open();
    await store.add(item, { id: 'first', amount: 3 }, OLDER);
    await useNewer(store);
    const stock = await store.read(item);

    const late = { id: 'late', amount: 7 };
    await expect(store.read(item, OLDER)).rejects.toThrow(StaleWriterError);
    await expect(store.write(item, 0, OLDER)).rejects.toThrow(StaleWriterError);
    await expect(store.add(item, late, OLDER)).rejects.toThrow(StaleWriterError);

    expect(await store.read(item)).toBe(stock);
    expect(await store.add(item, late, NEWER)).toBe(true);
  });
});

it("the demo's inventory refuses a late write from the last sale", () => {
  const inventory = new Inventory();
  inventory.add(item, { id: 'first', amount: 3 }, NEWER);

  inventory.clear(item);

  expect(() => inventory.write(item, 2, { buyer: 1, shop: 'shop', fencingToken: OLDER })).toThrow(StaleWriterError);
  expect(inventory.ledger(item)).toEqual({ delivered: 0, stock: 0, sold: 0, lastOrders: [] });
});

describe('the routes', () => {
  const NO_VALUES = [undefined, null, '', ' ', true, [1], {}];
  const BAD_NUMBERS = [...NO_VALUES, -3, '-3', 1.5, '1,000', 'ten', 1e21];
  const BAD_IDS = ['undefined', 'null', 'NaN', 'first ', '[object Object]', 'x'.repeat(201)];

  async function expectRefusal(path: string, body: object | undefined, field: string): Promise<void> {
    const response = await request(url).post(`/items/${path}`).send(body);
    expect({ path, body, ...response.body }).toMatchObject({
      path,
      body,
      statusCode: 400,
      message: expect.stringContaining(`"${field}"`),
    });
  }

  it('refuse a bad delivery, and do not remember it', async () => {
    const path = `${item}/deliveries`;
    for (const amount of [...BAD_NUMBERS, 0, 1e9 + 1]) await expectRefusal(path, { id: 'first', amount }, 'amount');
    for (const id of [...NO_VALUES, ...BAD_IDS, 2 ** 53]) await expectRefusal(path, { id, amount: 1 }, 'id');
    for (const id of BAD_IDS) await expectRefusal(`${id}/deliveries`, { id: 'first', amount: 1 }, 'itemId');

    await request(url).get(`/items/${item}`).expect({ stock: 0 });
    await request(url).post(`/items/${path}`).send({ id: 'first', amount: 1 }).expect(201, 'true');
  });

  it.each(['orders', 'orders/locked'])('refuse a bad order: %s', async (route) => {
    await expectRefusal(`${item}/${route}`, undefined, 'buyer');
    for (const buyer of BAD_NUMBERS) await expectRefusal(`${item}/${route}`, { buyer }, 'buyer');
    for (const id of BAD_IDS) await expectRefusal(`${id}/${route}`, { buyer: 1 }, 'id');
  });

  it('accept numbers as text, as a form sends them', async () => {
    await request(url).post(`/items/${item}/deliveries`).send('id=7&amount=3').expect(201, 'true');
    await request(url).post(`/items/${item}/deliveries`).send({ id: 7, amount: 3 }).expect(201, 'false');
    await request(url).post(`/items/${item}/orders/locked`).send('buyer=0').expect(201);

    await request(url).get(`/items/${item}`).expect({ stock: 2 });
  });
});
