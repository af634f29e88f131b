// Tests locks that are acquired inside a caller's transaction. The command line names an entry of `DATABASES`.
import assert from 'node:assert/strict';
import { after, test, type TestContext } from 'node:test';
import { Injectable } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { deferred } from '../../support/deferred.js';
import { eventually } from '../../support/eventually.js';
import { DATABASES } from './databases.js';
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

async function startBank(t: TestContext) {
  // Each test has its own class, because the module warns once about a method.
  @Injectable()
  class Wallets {
    @WithLock('wallet')
    async run(work: () => Promise<unknown>, _given?: unknown) {
      await work();
    }
  }
  const { app, locks, warnings } = await startApp(t, {
    ...db.parts,
    providers: [Wallets, ...(db.parts?.providers ?? [])],
  });
  await db.transaction((tx) => db.write(tx, 0));

  const wallets = app.get(Wallets);
  const isHeld = async () => (await locks.inspect('wallet')) !== null;
  /** Passes the transaction only if the module cannot see it otherwise. */
  const run = (tx: unknown, work: () => Promise<unknown>) =>
    wallets.run(work, db.sees.includes('context') ? undefined : tx);
  return {
    wallets,
    locks,
    warnings,
    run,
    isHeld,
    credit: (tx: unknown) => run(tx, () => addOne(tx)),
    freed: () => eventually(async () => !(await isHeld())),
  };
}

/** Defines a test if it applies to the library. */
function testIf(applies: unknown, name: string, body: (t: TestContext) => Promise<void>) {
  if (applies) test(name, body);
}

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

  testIf(db.interrupt, `the key is free after a ${end} on a broken connection`, async (t) => {
    const bank = await startBank(t);

    await assert.rejects(
      db.transaction((tx) =>
        bank
          .credit(tx)
          .then(() => db.interrupt!(tx))
          .then(finish),
      ),
    );
    await bank.freed();
    assert.equal(await balance(), 0);
  });
}

testIf(db.formsOf, 'each form of argument keeps the key', async (t) => {
  const bank = await startBank(t);
  let forms = 1;

  for (let index = 0; index < forms; index += 1) {
    // The call is made outside the transaction's async context, so that only the argument can show the transaction.
    const opened = deferred<{ tx: unknown }>();
    const wasHeld = opened.promise.then(async ({ tx }) => {
      forms = db.formsOf!(tx).length;
      await bank.wallets.run(() => addOne(tx), db.formsOf!(tx)[index]);
      return bank.isHeld();
    });
    await db.transaction((tx) => (opened.resolve({ tx }), wasHeld));

    assert.equal(await wasHeld, true, `form ${index}`);
    await bank.freed();
  }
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
    detached = committed.promise.then(() => bank.run(tx, async () => {}));
  });
  committed.resolve();
  await detached;
  await bank.freed();
});

testIf(db.sees.includes('queries'), 'a lock whose work runs no query is not kept', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await addOne(tx);
    await bank.run(tx, async () => {});
    await bank.freed();
  });
});

testIf(db.sees.includes('context'), 'a lock of the service is kept too', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await bank.locks.withLock('wallet', () => addOne(tx));
    assert.equal(await bank.isHeld(), true);
    const lock = await bank.locks.acquire('wallet');
    await lock.release();
    assert.equal(await bank.isHeld(), true);
  });
  await bank.freed();
});

testIf(db.requiresNew, 'REQUIRES_NEW does not wait for the key of the suspended transaction', async (t) => {
  const bank = await startBank(t);

  await db.transaction(async (tx) => {
    await bank.credit(tx);
    await db.requiresNew!((inner) => bank.run(inner, () => db.read(inner)));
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

const seesSnapshot = db.sees.includes('level') || db.alwaysHasSnapshot === true;
for (const [level, first, warns] of [
  ['REPEATABLE READ', 'a query', seesSnapshot],
  ['REPEATABLE READ', 'the lock', seesSnapshot && !db.sees.includes('first query')],
  [undefined, 'a query', db.alwaysHasSnapshot === true],
] as const) {
  test(`${level ?? 'the default level'} with ${first} first causes ${warns ? 'one' : 'no'} warning`, async (t) => {
    const bank = await startBank(t);
    const pay = async (tx: unknown) => {
      if (first === 'a query') await db.read(tx);
      await bank.credit(tx);
      await bank.credit(tx);
    };

    await db.transaction(pay, level);
    await db.transaction(pay, level);
    assert.deepEqual(
      bank.warnings.map((line) => /snapshot/u.test(line)),
      warns ? [true] : [],
    );
  });
}
