// Tests locks around MikroORM transactions on PostgreSQL. Its decorators copy no metadata.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import * as core from '@mikro-orm/core';
import { getMikroORMToken, MikroOrmModule } from '@mikro-orm/nestjs';
import { EntityManager, EntitySchema, MikroORM, PostgreSqlDriver, TransactionPropagation } from '@mikro-orm/postgresql';
import {
  Controller,
  Inject,
  Injectable,
  Post,
  Scope,
  UseGuards,
  type ExecutionContext,
  type ModuleMetadata,
} from '@nestjs/common';
import { Interval, ScheduleModule } from '@nestjs/schedule';
import { OnOneReplica, WithLock } from 'nestjs-redis-lock';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startApp } from './start-app.js';

// MikroORM 6 has its decorators in the core.
type Decorators = typeof import('@mikro-orm/decorators/legacy');
const { CreateRequestContext, Transactional } =
  'Transactional' in core ? (core as unknown as Decorators) : await import('@mikro-orm/decorators/legacy');

const Account = new EntitySchema<{ id: number; balance: number; note?: string | null }>({
  name: 'MikroAccount',
  properties: {
    id: { type: 'integer', primary: true },
    balance: { type: 'integer' },
    note: { type: 'string', nullable: true },
  },
});
const Show: EntitySchema<any> = new EntitySchema<any>({
  name: 'MikroShow',
  properties: {
    id: { type: 'integer', primary: true },
    bookings: { kind: '1:m', entity: () => Booking, mappedBy: 'show' } as any,
  },
});
const Booking: EntitySchema<any> = new EntitySchema<any>({
  name: 'MikroBooking',
  properties: {
    id: { type: 'integer', primary: true },
    show: { kind: 'm:1', entity: () => Show, nullable: true } as any,
  },
});
const DATABASE = { driver: PostgreSqlDriver, clientUrl: process.env.POSTGRES_URL, entities: [Account, Show, Booking] };

let reads = 0;

function defineAccounts(...decorators: MethodDecorator[]) {
  @Controller()
  class Accounts {
    constructor(readonly em: EntityManager) {}

    async deposit() {
      const account = await this.em.findOneOrFail(Account, 7);
      reads += 1;
      account.balance += 1;
    }
  }

  const descriptor = Object.getOwnPropertyDescriptor(Accounts.prototype, 'deposit');
  Object.defineProperty(
    Accounts.prototype,
    'deposit',
    Reflect.decorate(decorators, Accounts.prototype, 'deposit', descriptor),
  );
  return Accounts;
}

const lock = () => WithLock('account:7') as MethodDecorator;
const guard = () =>
  UseGuards({ canActivate: (call: ExecutionContext) => call.switchToHttp().getRequest().query.user === 'ann' });

async function startBank(t: TestContext, { imports = [], ...parts }: ModuleMetadata, scope = Scope.DEFAULT) {
  const bank = await startApp(t, { ...parts, imports: [MikroOrmModule.forRoot({ ...DATABASE, scope }), ...imports] });
  const { em } = bank.app.get(MikroORM);

  return {
    ...bank,
    em,
    balance: async () => (await em.fork().findOneOrFail(Account, 7)).balance,
  };
}

test.beforeEach(async () => {
  reads = 0;
  const orm = await MikroORM.init(DATABASE);
  await orm.em.execute('create table if not exists mikro_account (id int primary key, balance int, note text)');
  await orm.em.fork().upsert(Account, { id: 7, balance: 0, note: 'reserved' });
  await orm.em.execute(`drop table if exists mikro_show, mikro_booking;
    create table mikro_show as select 1 as id; create table mikro_booking (id int primary key, show_id int)`);
  await orm.close();
});

/** Stops a first deposit just before its commit, and lets a second one get as far as it can. Returns the balance. */
async function depositTwice(bank: Awaited<ReturnType<typeof startBank>>, deposit: () => Promise<unknown>) {
  const commit = new Checkpoint();
  bank.em.getEventManager().registerSubscriber({ beforeTransactionCommit: () => commit.pass() });

  const first = deposit();
  await commit.arrived();
  const second = deposit();
  await eventually(async () => reads === 2 || (await bank.waitingFor('account:7')) === 1);

  commit.open();
  await Promise.all([first, second]);
  return bank.balance();
}

for (const propagation of [
  TransactionPropagation.REQUIRED,
  TransactionPropagation.REQUIRES_NEW,
  TransactionPropagation.NESTED,
]) {
  test(`a provider with the lock above the transaction keeps all deposits: ${propagation}`, async (t) => {
    const Accounts = defineAccounts(CreateRequestContext(), lock(), Transactional({ propagation }));
    const bank = await startBank(t, { providers: [Accounts] });
    const deposit = () => bank.app.get(Accounts).deposit();

    assert.equal(await depositTwice(bank, deposit), 2);
    await Promise.all(Array.from({ length: 30 }, deposit));
    assert.equal(await bank.balance(), 32);
    assert.deepEqual(bank.warnings, []);
  });

  test(`a provider with the lock below the transaction keeps all deposits: ${propagation}`, async (t) => {
    const Accounts = defineAccounts(Transactional({ propagation }), lock());
    const bank = await startBank(t, { providers: [Accounts] });

    assert.equal(await depositTwice(bank, () => bank.app.get(Accounts).deposit()), 2);
    assert.deepEqual(bank.warnings, []);
  });
}

for (const scope of [Scope.DEFAULT, Scope.REQUEST]) {
  test(`a route with the lock below the transaction keeps its deposits: ${Scope[scope]}`, async (t) => {
    const bank = await startBank(t, { controllers: [defineAccounts(Post(), guard(), Transactional(), lock())] }, scope);

    assert.equal(await depositTwice(bank, () => bank.request('POST', '?user=ann')), 2);
    assert.equal((await bank.request('POST', '?user=bob')).status, 403);
  });

  for (const order of [
    [guard, lock],
    [lock, guard],
  ]) {
    test(`a route with the lock above the transaction keeps its deposits and its guard: ${Scope[scope]}, ${order[0].name} first`, async (t) => {
      const Accounts = defineAccounts(Post(), ...order.map((decorator) => decorator()), Transactional());
      const bank = await startBank(t, { controllers: [Accounts] }, scope);

      assert.equal(await depositTwice(bank, () => bank.request('POST', '?user=ann')), 2);
      assert.equal((await bank.request('POST', '?user=bob')).status, 403);
      assert.deepEqual(bank.warnings, []);
    });
  }
}

test('a lock above the transaction keeps all deposits if the call comes from another transaction', async (t) => {
  const Accounts = defineAccounts(lock(), Transactional());
  const bank = await startBank(t, { providers: [Accounts] });

  assert.equal(await depositTwice(bank, () => bank.em.transactional(() => bank.app.get(Accounts).deposit())), 2);
});

test('a transaction of begin() in a request context keeps the key until its commit()', async (t) => {
  const { em, locks } = await startBank(t, {});

  await core.RequestContext.create(em, async () => {
    await em.begin();
    await locks.withLock('account:7', () => em.findOneOrFail(Account, 7));
    await em.transactional(() => locks.withLock('account:7', () => {}), {
      propagation: TransactionPropagation.REQUIRES_NEW,
    });
    assert.notEqual(await locks.inspect('account:7'), null);
    await em.commit();
  });
  await eventually(async () => (await locks.inspect('account:7')) === null);
});

test('without a transaction, the key is held until the fork of transactional() has been flushed', async (t) => {
  const bank = await startBank(t, {});
  const addOne = async (fork: Pick<EntityManager, 'findOneOrFail'>) =>
    void ((await fork.findOneOrFail(Account, 7)).balance += 1);
  const options = { propagation: TransactionPropagation.SUPPORTS };
  const deposit = () =>
    bank.em.fork().transactional((fork) => bank.locks.withLock('account:7', () => addOne(fork)), options);

  await Promise.all(Array.from({ length: 10 }, deposit));
  assert.equal(await bank.balance(), 10);
});

test('the transaction hides a guard below it, also without a lock', async (t) => {
  const bank = await startBank(t, { controllers: [defineAccounts(Post(), Transactional(), guard())] });

  assert.equal((await bank.request('POST', '?user=bob')).status, 201);
});

test('an inherited method with a transaction on a second connection keeps all deposits', async (t) => {
  @Injectable()
  class ArchivedAccounts extends defineAccounts(Transactional(), lock()) {
    constructor(@Inject(getMikroORMToken('archive')) orm: MikroORM) {
      super(orm.em);
    }
  }
  const archive = MikroOrmModule.forRoot({ ...DATABASE, contextName: 'archive', registerRequestContext: false });
  const bank = await startBank(t, { imports: [archive], providers: [ArchivedAccounts] });

  await Promise.all(Array.from({ length: 10 }, () => bank.app.get(ArchivedAccounts).deposit()));
  assert.equal(await bank.balance(), 10);
});

for (const way of ['withLock()', 'acquire()', 'a transaction in the lock']) {
  test(`an entity that was loaded before the lock is fresh under ${way}`, async (t) => {
    const { em: global, locks } = await startBank(t, {});
    const em = global.fork();
    const read = async (manager = em) => ({ ...(await manager.findOneOrFail(Account, 7)) });
    await read();
    await global.fork().nativeUpdate(Account, 7, { balance: 5, note: null });
    assert.equal((await read()).balance, 0);

    const lock = way === 'acquire()' ? await locks.acquire('account:7') : undefined;
    const fresh = await (lock
      ? read().finally(() => lock.release())
      : locks.withLock('account:7', () => (way === 'withLock()' ? read() : em.transactional(read))));
    assert.deepEqual(fresh, { id: 7, balance: 5, note: null });
  });
}

test('an entity is queried once for each lock, and keeps its unflushed changes', async (t) => {
  const { em: global, locks } = await startBank(t, {});
  const em = global.fork();
  const queries = t.mock.method(em.getDriver(), 'findOne');
  const addOne = async () => void ((await em.findOneOrFail(Account, 7)).balance += 1);
  await addOne();

  for (const _ of [1, 2]) await locks.withLock('account:7', () => addOne().then(addOne).then(addOne));
  await addOne();
  assert.deepEqual([queries.mock.callCount(), (await em.findOneOrFail(Account, 7)).balance], [3, 8]);
});

test('a collection that was loaded before the lock is fresh under it', async (t) => {
  const { em: global, locks } = await startBank(t, {});
  const book = async (id: number) => {
    const em = global.fork();
    const findShow = () => em.findOneOrFail(Show, 1, { populate: ['bookings'] as any });
    await findShow();
    await locks.withLock('show:1', async () => {
      const show = await findShow();
      if (show.bookings.length < 3) await em.persist(em.create(Booking, { id, show })).flush();
    });
  };

  await Promise.all([1, 2, 3, 4, 5, 6].map(book));
  assert.equal(await global.fork().count(Booking), 3);
});

test('a collection keeps its unflushed changes under a lock', async (t) => {
  const { em: global, locks } = await startBank(t, {});
  const em = global.fork();
  const findShow = () => em.findOneOrFail(Show, 1, { populate: ['bookings'] as any });
  (await findShow()).bookings.add(em.create(Booking, { id: 1 }, { persist: false }));

  await locks.withLock('show:1', () => findShow().then(() => em.flush()));
  assert.equal(await global.fork().count(Booking), 1);
});

test('a collection keeps its items if a path of populate leads back to its owner', async (t) => {
  const { em: global, locks } = await startBank(t, {});
  const em = global.fork();
  await em.insert(Booking, { id: 1, show: 1 });
  const show = await em.findOneOrFail(Show, 1, { populate: ['bookings'] as any });

  await locks.withLock('show:1', () => em.findOneOrFail(Show, 1, { populate: ['*'] }));
  assert.equal(show.bookings.length, 1);
});

test("an item keeps its unflushed change of owner when its owner's collection is joined under a lock", async (t) => {
  const { em: global, locks } = await startBank(t, {});
  const em = global.fork();
  await em.insert(Booking, { id: 1, show: 1 });
  const findShow = () => em.findOneOrFail(Show, 1, { populate: ['bookings'] as any, strategy: 'joined' });
  (await findShow()).bookings[0].show = null;

  await locks.withLock('show:1', () => findShow().then(() => em.flush()));
  assert.equal(await global.fork().count(Booking, { show: null }), 1);
});

test('a lock whose work changes nothing is only kept in MikroORM 7', async (t) => {
  const { em, locks } = await startBank(t, {});

  await em.transactional(async (fork) => {
    await fork.findOneOrFail(Account, 7);
    await locks.withLock('token', () => {});
    assert.equal((await locks.inspect('token')) !== null, !('getKnex' in fork));
  });
});

test('a lock whose work changes an entity without a query is kept', async (t) => {
  const { em, locks } = await startBank(t, {});

  await em.transactional(async (fork) => {
    const account = await fork.findOneOrFail(Account, 7);
    await locks.withLock('account:7', () => void (account.balance = 100));
    assert.notEqual(await locks.inspect('account:7'), null);
  });
});

for (const place of ['above', 'below']) {
  test(`a job with @CreateRequestContext() ${place} @OnOneReplica() commits each run`, async (t) => {
    const job = OnOneReplica(place) as MethodDecorator;
    const both = place === 'above' ? [CreateRequestContext(), job] : [job, CreateRequestContext()];
    const Accounts = defineAccounts(Interval(500), ...both, Transactional());
    const worker = await startBank(t, { imports: [ScheduleModule.forRoot()], providers: [Accounts] });

    await eventually(async () => (await worker.balance()) === reads && reads >= 2);
    await eventually(async () => (await worker.locks.lastRun(place))?.state === 'succeeded');
    assert.deepEqual(worker.warnings, []);
  });
}
