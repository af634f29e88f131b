import { randomUUID } from 'node:crypto';
import type { INestApplication } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import request from 'supertest';
import { AppModule } from '../src/app.module.js';

// Needs a Redis at REDIS_URL, or on localhost. Each test leaves a new item there.
describe('two shops on one Redis', () => {
  const apps: INestApplication[] = [];
  let one: string;
  let other: string;
  let item: string;

  async function startShop(): Promise<string> {
    const module = await Test.createTestingModule({ imports: [AppModule] }).compile();
    const app = module.createNestApplication();
    apps.push(app);
    await app.listen(0, '127.0.0.1');
    return app.getUrl();
  }

  const deliver = (shop: string, delivery: object) => request(shop).post(`${item}/deliveries`).send(delivery);
  const buy = (shop: string, buyer: number) => request(shop).post(`${item}/orders/locked`).send({ buyer });

  beforeAll(async () => {
    one = await startShop();
    other = await startShop();
  });

  beforeEach(async () => {
    item = `/items/${randomUUID()}`;
    await deliver(one, { id: 'first', amount: 2 }).expect(201, 'true');
  });

  afterAll(() => Promise.all(apps.map((app) => app.close())));

  it('sell exactly their stock', async () => {
    const responses = await Promise.all([buy(one, 1), buy(other, 2), buy(one, 3), buy(other, 4)]);

    expect(responses.map(({ status }) => status).sort((a, b) => a - b)).toEqual([201, 201, 410, 410]);
    await request(other).get(item).expect({ stock: 0 });
  });

  it('count a sale and a delivery that arrive together', async () => {
    await Promise.all([buy(one, 1).expect(201), deliver(other, { id: 'second', amount: 5 }).expect(201)]);

    await request(one).get(item).expect({ stock: 6 });
  });

  it('count a repeated delivery once', async () => {
    await deliver(other, { id: 'first', amount: 2 }).expect(201, 'false');

    await request(other).get(item).expect({ stock: 2 });
  });

  it('reject a negative amount', async () => {
    await deliver(one, { id: 'second', amount: -3 }).expect(400, /amount/);
  });
});
