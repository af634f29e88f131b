import { randomUUID } from 'node:crypto';
import type { Server } from 'node:http';
import type { INestApplication } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { RedisLockService } from 'nestjs-redis-lock';
import request from 'supertest';
import { AppModule } from '../src/app.module.js';
import { CardTerminal } from '../src/shop/card-terminal.js';

type Shop = INestApplication<Server>;

// Needs a Redis at REDIS_URL, or on localhost. Each test leaves a new item there.
describe('two shops on one Redis', () => {
  const apps: Shop[] = [];
  let one: Shop;
  let other: Shop;
  let id: string;

  async function startShop(): Promise<Shop> {
    const module = await Test.createTestingModule({ imports: [AppModule] }).compile();
    const app = module.createNestApplication<Shop>();
    apps.push(app);
    await app.listen(0, '127.0.0.1');
    return app;
  }

  const at = (shop: Shop) => request(shop.getHttpServer());
  const deliver = (shop: Shop, delivery: object) => at(shop).post(`/items/${id}/deliveries`).send(delivery);
  const buy = (shop: Shop, buyer: number) => at(shop).post(`/items/${id}/orders/locked`).send({ buyer });
  const expectStock = (stock: number) => at(other).get(`/items/${id}`).expect({ stock });

  beforeAll(async () => {
    one = await startShop();
    other = await startShop();
  });

  beforeEach(async () => {
    id = randomUUID();
    await deliver(one, { id: 'first', amount: 2 }).expect(201, 'true');
  });

  afterAll(() => Promise.all(apps.map((app) => app.close())));

  it('sell exactly their stock', async () => {
    const responses = await Promise.all([buy(one, 1), buy(other, 2), buy(one, 3), buy(other, 4)]);

    expect(responses.map(({ status }) => status).sort((a, b) => a - b)).toEqual([201, 201, 410, 410]);
    await expectStock(0);
  });

  it('count a sale and a delivery that arrive together', async () => {
    await Promise.all([buy(one, 1).expect(201), deliver(other, { id: 'second', amount: 5 }).expect(201)]);

    await expectStock(6);
  });

  it('count a repeated delivery once', async () => {
    await deliver(other, { id: 'first', amount: 2 }).expect(201, 'false');

    await expectStock(2);
  });

  it('refuse the write of a sale that has lost its lock', async () => {
    const slow = await startShop();
    slow.get(CardTerminal).charge = async () => {
      await other.get(RedisLockService).forceRelease(`item:${id}`);
      await deliver(other, { id: 'second', amount: 5 });
    };

    await buy(slow, 1).expect(412);

    await expectStock(7);
  });

  it('reject a negative amount', async () => {
    await deliver(one, { id: 'second', amount: -3 }).expect(400, /amount/);
  });
});
