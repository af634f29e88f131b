import { NestFactory } from '@nestjs/core';
import { RedisLockModule, WithLock } from 'nestjs-redis-lock';
import type { Recipe } from '../../../sample/recipes/recipe.interface.js';
import { Checkpoint } from '../../support/checkpoint.js';
import { MurLock, MurLockModule } from './murlock.js';

const { REDIS_URL: url = '', RECIPE = '' } = process.env;

type Work = () => Promise<void>;

class Before {
  @MurLock(30_000, 'id')
  async pay(id: string, work: Work): Promise<void> {
    await work();
  }

  @MurLock(30_000, 'order')
  async cancel(order: { id: string }, work: Work): Promise<void> {
    await work();
  }
}

class Between {
  @WithLock('order:{0.id}', { wait: 0 })
  @MurLock(30_000, 'order')
  async cancel(order: { id: string }, work: Work): Promise<void> {
    await work();
  }
}
// murlock's keys begin with the name of the class.
Object.defineProperty(Between, 'name', { value: 'Before' });

class After {
  @WithLock(({ args: [id] }) => `Before:pay:${id}`, { wait: 0 })
  async pay(id: string, work: Work): Promise<void> {
    await work();
  }

  @WithLock('order:{0.id}', { wait: 0 })
  async cancel(order: { id: string }, work: Work): Promise<void> {
    await work();
  }
}

/** Returns true if the calls exclude each other: each is refused while the other one runs. */
async function exclude(...calls: [(work: Work) => Promise<void>, (work: Work) => Promise<void>]): Promise<boolean> {
  const refusals: boolean[] = [];
  for (const [first, second] of [calls, calls.toReversed() as typeof calls]) {
    const checkpoint = new Checkpoint();
    const running = first(() => checkpoint.pass());
    await checkpoint.arrived();
    refusals.push(
      await second(async () => undefined).then(
        () => false,
        () => true,
      ),
    );
    checkpoint.open();
    await running;
  }
  return refusals.every((isRefused) => isRefused);
}

const { show } = (await import(`../../../${RECIPE}`)) as Recipe;
await show(url, (line) => console.log(line));

const imports = [
  RedisLockModule.forRoot({ connection: url, keyPrefix: '' }),
  MurLockModule.forRoot({ redisOptions: { url }, wait: 1, maxAttempts: 1, logLevel: 'error' }),
];
const root = { module: class RootModule {}, imports, providers: [Before, Between, After] };
const app = await NestFactory.createApplicationContext(root, { logger: false });
const [before, between, after] = [app.get(Before), app.get(Between), app.get(After)];
const pays = await exclude(
  (work) => before.pay('a:b', work),
  (work) => after.pay('a:b', work),
);
console.log(`key function: ${pays}`);
const [old, both, current] = [before, between, after].map((orders) => (work: Work) => orders.cancel({ id: '1' }, work));
console.log(`both decorators: ${await exclude(old!, both!)}, ${await exclude(both!, current!)}`);
console.log(`without them: ${await exclude(old!, current!)}`);
await app.close();
