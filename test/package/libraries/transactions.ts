// Tests deposits into a PostgreSQL account. The command line names the library that provides `@Transactional()`.
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import * as cls from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import {
  Controller,
  Injectable,
  Param,
  ParseIntPipe,
  Post,
  UseInterceptors,
  type NestInterceptor,
} from '@nestjs/common';
import { TypeOrmModule } from '@nestjs/typeorm';
import { ClsModule } from 'nestjs-cls';
import { WithLock } from 'nestjs-redis-lock';
import { from, lastValueFrom, type Observable } from 'rxjs';
import { Column, DataSource, Entity, PrimaryColumn } from 'typeorm';
import * as typeormTransactional from 'typeorm-transactional';
import { Checkpoint } from '../../support/checkpoint.js';
import { eventually } from '../../support/eventually.js';
import { startApp, type App } from './start-app.js';

@Entity()
class Account {
  @PrimaryColumn('int') id!: number;
  @Column('int') balance!: number;
}

const database = new DataSource({
  type: 'postgres',
  url: process.env.POSTGRES_URL,
  entities: [Account],
  synchronize: true,
});
const typeOrmModule = TypeOrmModule.forRootAsync({
  useFactory: () => database.options,
  dataSourceFactory: async () => database,
});

const LIBRARIES = {
  'typeorm-transactional': () => {
    typeormTransactional.initializeTransactionalContext({ storageDriver: typeormTransactional.StorageDriver.AUTO });
    typeormTransactional.addTransactionalDataSource(database);
    return {
      Transactional: typeormTransactional.Transactional,
      imports: [typeOrmModule],
      manager: () => database.manager,
    };
  },
  '@nestjs-cls/transactional': () => {
    const adapter = new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource });
    const plugins = [new cls.ClsPluginTransactional({ adapter })];
    return {
      Transactional: (): MethodDecorator => cls.Transactional(),
      imports: [typeOrmModule, ClsModule.forRoot({ plugins })],
      manager: () => cls.TransactionHost.getInstance<TransactionalAdapterTypeOrm>().tx,
    };
  },
};
const { Transactional, imports, manager } = LIBRARIES[process.argv[2] as keyof typeof LIBRARIES]();

/** Stands for any decorator that wraps a method, such as that of a tracer. */
const Traced = () => (_target: object, _name: string, descriptor: PropertyDescriptor) => {
  const method = descriptor.value;
  descriptor.value = async function (...args: unknown[]) {
    return await method.apply(this, args);
  };
  for (const key of Reflect.getMetadataKeys(method))
    Reflect.defineMetadata(key, Reflect.getMetadata(key, method), descriptor.value);
};

let reads = 0;

/** Loses an update if another call reads the balance before this one has committed. */
async function addToBalance(id: number, amount: number) {
  const { balance } = await manager().findOneByOrFail(Account, { id });
  reads += 1;
  await manager().update(Account, id, { balance: balance + amount });
}

@Injectable()
class Accounts {
  @WithLock('account:{0}') // acquired before the transaction begins, and released after its commit
  @Transactional()
  async deposit(id: number, amount: number) {
    await addToBalance(id, amount);
  }

  @Traced()
  @WithLock('account:{0}')
  @Transactional()
  async depositTraced(id: number, amount: number) {
    await addToBalance(id, amount);
  }
}

@Injectable()
class AccountsWithLockBelow {
  @Transactional()
  @WithLock('account:{0}')
  async deposit(id: number, amount: number) {
    await addToBalance(id, amount);
  }
}

class TransactionInterceptor implements NestInterceptor {
  intercept(_context: unknown, next: { handle(): Observable<unknown> }) {
    return from(this.run(() => lastValueFrom(next.handle())));
  }

  @Transactional()
  async run(work: () => Promise<unknown>) {
    return work();
  }
}

@Controller()
class AccountController {
  @Post(':id')
  @Transactional()
  @WithLock('account:{0}')
  async deposit(@Param('id', ParseIntPipe) id: number) {
    await addToBalance(id, 1);
  }

  @Post(':id/until-return')
  @Transactional()
  @WithLock('account:{0}', { until: 'return' })
  async depositUntilReturn(@Param('id', ParseIntPipe) id: number) {
    await addToBalance(id, 1);
  }

  @Post(':id/intercepted')
  @WithLock('account:{0}')
  @UseInterceptors(TransactionInterceptor)
  async depositIntercepted(@Param('id', ParseIntPipe) id: number) {
    await addToBalance(id, 1);
  }
}

const balance = async () => (await database.manager.findOneByOrFail(Account, { id: 7 })).balance;

/** Stops a first deposit just before its commit, and lets a second one get as far as it can. */
async function depositTwice(t: TestContext, { locks, waitingFor }: App, deposit: () => Promise<unknown>) {
  await database.manager.save(Account, { id: 7, balance: 0 });
  reads = 0;
  let transactions = 0;
  const commit = new Checkpoint();
  database.subscribers.push({
    afterTransactionStart: () => void (transactions += 1),
    beforeTransactionCommit: () => commit.pass(),
  });
  t.after(() => database.subscribers.pop());

  const first = deposit();
  await commit.arrived();
  const isLockedAtCommit = (await locks.inspect('account:7')) !== null;

  const second = deposit();
  await eventually(async () => reads === 2 || (await waitingFor('account:7')) === 1);
  const openTransactions = transactions;

  commit.open();
  await Promise.all([first, second]);
  return { isLockedAtCommit, openTransactions, balance: await balance() };
}

async function assertNoUpdateIsLost(deposit: () => Promise<unknown>) {
  const before = await balance();
  await Promise.all(Array.from({ length: 30 }, deposit));
  assert.equal(await balance(), before + 30);
}

/** If the lock is inside the transaction, the second deposit waits with its own transaction open. */
const PLACEMENTS: [name: string, openTransactions: number, deposit: (bank: App) => Promise<unknown>][] = [
  ['above the transaction', 1, ({ app }) => app.get(Accounts).deposit(7, 1)],
  ['between a tracer and the transaction', 1, ({ app }) => app.get(Accounts).depositTraced(7, 1)],
  ['below the transaction', 2, ({ app }) => app.get(AccountsWithLockBelow).deposit(7, 1)],
  ['below the transaction of a handler', 2, ({ request }) => request('POST', '7')],
  ["below the transaction, with until: 'return'", 2, ({ request }) => request('POST', '7/until-return')],
  ['inside the transaction of an interceptor', 2, ({ request }) => request('POST', '7/intercepted')],
];

for (const [name, openTransactions, depositIn] of PLACEMENTS) {
  test(`a lock ${name} is held until the commit`, async (t) => {
    const providers = [Accounts, AccountsWithLockBelow];
    const bank = await startApp(t, { imports, providers, controllers: [AccountController] });
    const deposit = () => depositIn(bank);

    assert.deepEqual(await depositTwice(t, bank, deposit), { isLockedAtCommit: true, openTransactions, balance: 2 });
    await assertNoUpdateIsLost(deposit);
    assert.deepEqual(bank.warnings, []);
  });
}
