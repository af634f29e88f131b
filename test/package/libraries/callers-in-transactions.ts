// Tests locks that are acquired inside a caller's transaction. The command line names an entry of `DATABASES`.
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { after, test, type TestContext } from 'node:test';
import { Injectable, Scope, type Provider } from '@nestjs/common';
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter';
import { RedisLockOptionsError, WithLock } from 'nestjs-redis-lock';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { DATABASES, type Level } from './databases.js';
import { startApp } from './start-app.js';

const db = await DATABASES[process.argv[2]]();
after(() => db.close());

const fail = () => Promise.reject(new Error('No funds.'));

/** Loses an update if another call reads the balance before this one has committed. */
const addOne = async (tx: unknown) => db.write(tx, (await db.read(tx)) + 1);

async function balance() {
  let value = NaN;
  await db.transaction(async (tx) => (value = await db.read(tx)));
  return value;
}

/** @param provider - the provider of the library's client. */
async function startBank(t: TestContext, provider: Provider = { provide: 'DB', useValue: db.client }) {
  @Injectable()
  class Wallets {
    @WithLock('wallet')
    async run(work: () => Promise<unknown>, _given?: unknown) {
      await work();
    }

    @WithLock('wallet', { transaction: ({ args }) => args[1]() })
    async runIn(work: () => Promise<unknown>, _transactionOf: () => object | false) {
      await work();
    }

    @OnEvent('paid', { suppressErrors: false })
    @WithLock('wallet')
    async onPaid(work: () => Promise<unknown>) {
      await work();
    }

    @OnEvent('paying', { suppressErrors: false })
    @WithLock('wallet', { reentry: 'share' })
    async onPaying(work: () => Promise<unknown>) {
      await work();
    }
  }
  const { app, locks, warnings } = await startApp(t, {
    imports: [EventEmitterModule.forRoot(), ...(db.parts?.imports ?? [])],
    providers: db.parts ? [Wallets] : [Wallets, provider],
  });
  await db.transaction((tx) => db.write(tx, 0));

  const wallets = app.get(Wallets);
  const isHeld = async () => (await locks.inspect('wallet')) !== null;
  return {
    app,
    wallets,
    locks,
    warnings,
    isHeld,
    /** Does not pass the transaction to the locked method. */
    credit: (tx: unknown) => wallets.run(() => addOne(tx)),
    freed: () => eventually(async () => !(await isHeld()), HANG_TIMEOUT_MS),
  };
}

/** Runs `work` outside the transaction's async context, so that only an argument or an option can show it. */
async function outsideContextOf(work: (tx: unknown) => Promise<unknown>, level?: Level) {
  const opened = deferred<{ tx: unknown }>();
  const done = opened.promise.then(({ tx }) => work(tx));
  await db.transaction((tx) => (opened.resolve({ tx }), done), level);
}

/** Defines a test if it applies to the library. */
function testIf(applies: unknown, name: string, body: (t: TestContext) => Promise<void>) {
  if (applies) test(name, body);
}

// This test comes first, because a hook stays on its class.
testIf(db.parts === undefined, "a request-scoped provider shows its tenant's library", async (t) => {
  const bank = await startBank(t, { provide: 'DB', scope: Scope.REQUEST, useFactory: async () => db.client });
  await bank.app.resolve('DB');

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    assert.equal(await bank.isHeld(), true);
  });
  await bank.freed();
});

test('two replicas lose no update', async (t) => {
  const replicas = [await startBank(t), await startBank(t)];
  const pay = (index: number) =>
    db.transaction(async (tx) => {
      await replicas[index % 2].credit(tx);
      await db.read(tx);
    });

  await Promise.all(
    [0, 1, 2, 3].map(async (client) => {
      for (let round = 0; round < 8; round += 1) await pay(client);
    }),
  );
  assert.equal(await balance(), 32);
  await replicas[0].freed();
  assert.deepEqual(
    replicas.flatMap(({ warnings }) => warnings),
    [],
  );
});

for (const [end, finish, expected] of [
  ['commit', async () => {}, 1],
  ['rollback', fail, 0],
] as const) {
  test(`the key is held until the ${end}, and then free`, async (t) => {
    const bank = await startBank(t);
    let wasHeld = false;

    await db
      .transaction(async (tx) => {
        await bank.credit(tx);
        wasHeld = await bank.isHeld();
        await finish();
      })
      .catch((error) => assert.match(error.message, /No funds/u));
    await bank.freed();
    assert.deepEqual({ wasHeld, balance: await balance() }, { wasHeld: true, balance: expected });
  });

  testIf(db.savepoint, `the key outlasts the ${end} of a savepoint`, async (t) => {
    const bank = await startBank(t);

    await db.transaction(async (tx) => {
      await db.savepoint!(tx, (inner) => bank.credit(inner).then(finish)).catch(() => {});
      assert.equal(await bank.isHeld(), true);
      await bank.credit(tx);
    });
    await bank.freed();
    assert.equal(await balance(), expected + 1);
  });

  // Mongoose repeats the whole callback after this error.
  testIf(
    db.snapshot !== 'always' || db.isByHand || end === 'rollback',
    `the key is free after a ${end} on a broken connection`,
    async (t) => {
      const bank = await startBank(t);

      await assert.rejects(
        db.transaction((tx) =>
          bank
            .credit(tx)
            .then(() => db.interrupt(tx))
            .then(finish),
        ),
      );
      await bank.freed();
      assert.equal(await balance(), 0);
    },
  );
}

testIf(
  db.noticesClose !== 'never',
  'the key is free when the database has ended the transaction by itself',
  async (t) => {
    const bank = await startBank(t);
    const freed = deferred<unknown>();

    const neverRollsBack = async (tx: unknown) => {
      await bank.credit(tx);
      if (db.noticesClose !== 'timeout') await db.interrupt(tx);
      if (db.noticesClose === 'next query') await db.read(tx).catch(() => {});
      freed.resolve(bank.freed());
      await freed.promise;
      await fail();
    };
    await assert.rejects(db.transaction(neverRollsBack, undefined, 2_000));
    await freed.promise;
    assert.equal(await balance(), 0);
  },
);

testIf(db.dropCommit, 'the key is held while the commit is repeated', async (t) => {
  const [bank, other] = [await startBank(t), await startBank(t)];
  let seen: Promise<number> | undefined;
  const readUnderLock = AsyncResource.bind(() => other.locks.withLock('wallet', balance));

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    seen = readUnderLock();
    await eventually(async () => (await other.locks.inspect('wallet'))?.waiting === 1);
    await db.dropCommit!();
  });
  assert.equal(await seen, 1);
});

test('each form of argument keeps the key, and so does the option', async (t) => {
  const bank = await startBank(t);
  const ways = [
    (tx: unknown, form: unknown) => bank.wallets.run(() => addOne(tx), form),
    (tx: unknown, form: unknown) =>
      bank.wallets.runIn(
        () => addOne(tx),
        () => form as object,
      ),
    (tx: unknown, form: unknown) => bank.locks.withLock('wallet', { transaction: form as object }, () => addOne(tx)),
  ];

  for (const [way, credit] of ways.entries()) {
    for (let index = 0, count = 1; index < count; index += 1) {
      await outsideContextOf(async (tx) => {
        const forms = db.formsOf(tx);
        count = forms.length;
        await credit(tx, forms[index]);
        await credit(tx, forms[index]);
        assert.equal(await bank.isHeld(), true, `way ${way}, form ${index}`);
      });
      await bank.freed();
    }
  }
});

test('the option refuses an object that is not from a library, and accepts a transaction that has ended', async (t) => {
  const bank = await startBank(t);
  let ended: any;
  await db.transaction(async (tx) => void (ended = tx));

  await assert.rejects(bank.locks.withLock('wallet', { transaction: {} }, fail), RedisLockOptionsError);
  await bank.locks.withLock('wallet', { transaction: ended }, () => {});
  await bank.freed();
});

test('with transaction: false, the key ends with its call, and may come after the snapshot', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await db.read(tx);
    await bank.locks.withLock('wallet', { transaction: false }, () => addOne(tx));
    await bank.wallets.runIn(
      () => addOne(tx),
      () => false,
    );
    await bank.freed();
  }, 'REPEATABLE READ');
  assert.equal(await balance(), 2);
});

test('a listener sees the commit, unless it shares the key', async (t) => {
  const bank = await startBank(t);
  const events = bank.app.get(EventEmitter2);
  let bonus: Promise<unknown> | undefined;

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    bonus = events.emitAsync('paid', () => (db.requiresNew ?? db.transaction)(addOne));
    await events.emitAsync('paying', () => addOne(tx));
    await addOne(tx);
  });
  await bonus;
  assert.equal(await balance(), 4);
});

testIf(db.isByHand, 'a sibling waits for a passed transaction, and its own key is not kept', async (t) => {
  const bank = await startBank(t);
  const [credited, tokenUsed, hasQueried, isWaiting] = [deferred(), deferred(), deferred(), deferred()];

  const owner = async (tx: unknown) => {
    await bank.wallets.run(() => addOne(tx), tx);
    credited.resolve();
    await tokenUsed.promise;
    await db.read(tx);
    hasQueried.resolve();
    await isWaiting.promise;
  };
  const sibling = async () => {
    await credited.promise;
    const manual = await bank.locks.acquire('manual');
    await bank.locks.withLock('token', () => (tokenUsed.resolve(), hasQueried.promise));
    await manual.release();
    assert.deepEqual([await bank.locks.inspect('token'), await bank.locks.inspect('manual')], [null, null]);
    assert.equal(await bank.locks.tryAcquire('wallet'), null);
  };
  await Promise.all([db.transaction(owner, 'REPEATABLE READ'), sibling().finally(() => isWaiting.resolve())]);
});

test('transactions that a loop starts without awaiting them lose no update', async (t) => {
  const bank = await startBank(t);
  const all: Promise<unknown>[] = [];

  for (let count = 0; count < 4; count += 1) {
    const begun = deferred();
    all.push(
      db.transaction(async (tx) => {
        begun.resolve();
        await bank.credit(tx);
        await eventually(() => all.length === 4);
        await bank.credit(tx);
      }),
    );
    await begun.promise;
  }
  await Promise.all(all);
  assert.equal(await balance(), 8);
});

test('calls in one transaction take turns, and do not wait for its end', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    await Promise.all([bank.credit(tx), bank.credit(tx), bank.credit(tx)]);
  });
  await bank.freed();
  assert.equal(await balance(), 4);
});

test('a deadlock between two replicas has one victim', async (t) => {
  const replicas = [await startBank(t), await startBank(t)];
  const hasFirst = [deferred(), deferred()];

  const transfers = replicas.map(({ locks }, index) =>
    db.transaction(async (tx) => {
      await locks.withLock(`account:${index}`, () => db.read(tx));
      hasFirst[index].resolve();
      await hasFirst[1 - index].promise;
      await locks.withLock(`account:${1 - index}`, () => {});
    }),
  );
  const errors = (await Promise.allSettled(transfers)).flatMap((each) =>
    each.status === 'rejected' ? each.reason : [],
  );
  assert.deepEqual(
    errors.map(({ code, waitedMs }) => ({ code, hasTimedOut: waitedMs >= HANG_TIMEOUT_MS })),
    [{ code: 'LOCK_NOT_ACQUIRED', hasTimedOut: false }],
  );
});

for (const place of ['inside', 'around'] as const) {
  test(`a transaction ${place} a lock that was lost rolls back, unless it has transaction: false`, async (t) => {
    const bank = await startBank(t);
    const pay = (options: { transaction?: false }) => {
      const withLock = (work: () => Promise<unknown>) => bank.locks.withLock('wallet', options, work);
      const work = (tx: unknown) => addOne(tx).then(() => bank.locks.forceRelease('wallet'));
      return place === 'inside'
        ? withLock(() => db.transaction(work))
        : db.transaction((tx) => withLock(() => work(tx)));
    };

    // More than any pool has connections, so that a leak would show.
    for (let count = 0; count < 12; count += 1) await assert.rejects(pay({}), { code: 'LOCK_LOST', reason: 'forced' });
    assert.equal(await balance(), 0);

    await pay({ transaction: false });
    assert.equal(await balance(), 1);
  });
}

testIf(db.commitAndRollBack, 'a rollback after a refused commit does not hide the refusal', async (t) => {
  const bank = await startBank(t);

  const paying = db.transaction(async (tx) => {
    await bank.credit(tx);
    await bank.locks.forceRelease('wallet');
    const [commit, rollBack] = db.commitAndRollBack!(tx);
    await assert.rejects(commit(), { code: 'LOCK_LOST' });
    await rollBack();
    await fail();
  });
  await assert.rejects(paying, /No funds/u);
  assert.equal(await balance(), 0);
});

test('a transaction inside the lock leaves the key free', async (t) => {
  const bank = await startBank(t);

  await bank.wallets.run(() => db.transaction(addOne));
  await bank.freed();
  assert.deepEqual(bank.warnings, []);
});

test('work that outlasts the transaction does not keep the key', async (t) => {
  const bank = await startBank(t);
  const committed = deferred();
  let detached: Promise<unknown> | undefined;

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    detached = committed.promise.then(() => bank.wallets.run(async () => {}, tx));
  });
  committed.resolve();
  await detached;
  await bank.freed();
});

testIf(!db.isUncounted, 'a lock whose work runs no query is not kept', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await addOne(tx);
    await bank.wallets.run(async () => {});
    await bank.wallets.run(async () => {}, tx);
    await bank.freed();
  });
});

test('a lock of the service is kept too', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await bank.locks.withLock('wallet', () => addOne(tx));
    assert.equal(await bank.isHeld(), true);
    const lock = await bank.locks.acquire('wallet');
    await lock.release();
    assert.equal(await bank.isHeld(), true);
  });
  await bank.freed();

  await db.transaction(async (tx) => {
    const lock = await bank.locks.acquire('wallet');
    await addOne(tx);
    await lock.release();
    assert.equal(await bank.isHeld(), true);
  });
  await bank.freed();
});

testIf(db.requiresNew, 'REQUIRES_NEW does not wait for the key of the suspended transaction', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    await db.requiresNew!((inner) => bank.wallets.run(() => db.read(inner)));
    assert.equal(await bank.isHeld(), true);
  });
  await bank.freed();
});

testIf(db.afterCommit, 'a hook that the commit awaits can acquire the key', async (t) => {
  const bank = await startBank(t);
  let hasRun = false;

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    db.afterCommit!(tx, () => bank.wallets.run(async () => (hasRun = true)));
  });
  assert.equal(hasRun, true);
  await bank.freed();
});

for (const [level, first, hasSnapshot] of [
  ['REPEATABLE READ', 'a query', true],
  ['REPEATABLE READ', 'the lock', false],
  ['READ COMMITTED', 'a query', db.snapshot === 'always'],
  [undefined, 'a query', db.snapshot !== undefined],
] as const) {
  const isRefused = hasSnapshot && !db.isUncounted;

  test(`${level ?? 'the default level'} with ${first} first ${isRefused ? 'is refused each time' : 'works'}`, async (t) => {
    const bank = await startBank(t);
    const credits = [
      bank.credit,
      (tx: unknown) => bank.wallets.run(() => addOne(tx), tx),
      async (tx: unknown) => {
        const lock = await bank.locks.acquire('wallet');
        await addOne(tx).finally(() => lock.release());
      },
    ];

    for (const credit of credits) {
      const paying = db.transaction(async (tx) => {
        if (first === 'a query') await db.read(tx);
        await credit(tx);
        await credit(tx);
      }, level);
      await (isRefused ? assert.rejects(paying, { code: 'LOCK_OPTIONS', option: 'transaction' }) : paying);
      await bank.freed();
    }
    assert.deepEqual(
      { balance: await balance(), warnings: bank.warnings },
      { balance: isRefused ? 0 : 6, warnings: [] },
    );
  });
}

testIf(db.savepoint, 'a savepoint takes no snapshot', async (t) => {
  const bank = await startBank(t);

  await db.transaction((tx) => db.savepoint!(tx, bank.credit), 'REPEATABLE READ');
  assert.equal(await balance(), 1);
});
