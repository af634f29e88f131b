// The transfer service of `npm run bench:transfers` and test/app/service/transfers.timed.spec.ts.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule, RedisLockService } from 'nestjs-redis-lock';
import { Pool } from 'pg';

const READ = 'select balance from account where id = $1';

/** Moves money by reading and overwriting balances, so a missing lock changes the total. */
export class Transfers {
  constructor(pool, locks) {
    this.pool = pool;
    this.locks = locks;
  }

  /**
   * `entries` has the `id` of each account and the `amount` to add, in the order in which they are locked.
   * `locking` is `ours`, `oursAtOnce`, `advisory` or `forUpdate`.
   */
  async transfer(entries, locking) {
    const sql = await this.pool.connect();
    try {
      await sql.query('begin');
      if (locking === 'oursAtOnce') await this.#bookAtOnce(sql, entries);
      else for (const entry of entries) await this.#lockAndBook(sql, entry, locking);
      await this.afterStep();
      await this.commit(sql);
    } catch (error) {
      await sql.query('rollback');
      throw error;
    } finally {
      sql.release();
    }
  }

  async commit(sql) {
    await sql.query('commit');
  }

  /** Runs between the steps of a transaction. Replace it to interrupt transfers there. */
  async afterStep() {}

  async #lockAndBook(sql, entry, locking) {
    if (locking === 'ours') return this.locks.withLock(keyOf(entry), () => this.#book(sql, entry, READ));
    if (locking === 'forUpdate') return this.#book(sql, entry, `${READ} for update`);

    await sql.query('select pg_advisory_xact_lock($1)', [entry.id]);
    return this.#book(sql, entry, READ);
  }

  #bookAtOnce(sql, entries) {
    return this.locks.withLock(entries.map(keyOf), async () => {
      for (const entry of entries) await this.#book(sql, entry, READ);
    });
  }

  async #book(sql, { id, amount }, read) {
    const { rows } = await sql.query(read, [id]);
    await this.afterStep();
    await sql.query('update account set balance = $2 where id = $1', [id, rows[0].balance + amount]);
    await this.afterStep();
  }
}

const keyOf = ({ id }) => `account:${id}`;

/** Starts a Nest app, and resolves with its `Transfers`. Without `lock` options, the app has no lock module. */
export async function startService({ postgres, poolSize, lock, logger }) {
  const pool = new Pool({ connectionString: postgres, max: poolSize, idleTimeoutMillis: 0 });
  const clients = await Promise.all(Array.from({ length: poolSize }, () => pool.connect()));
  for (const client of clients) client.release();

  class AppModule {}
  Module({
    imports: lock === undefined ? [] : [RedisLockModule.forRoot(lock)],
    providers: [
      { provide: Pool, useValue: pool },
      {
        provide: Transfers,
        inject: [Pool, { token: RedisLockService, optional: true }],
        useFactory: (...dependencies) => new Transfers(...dependencies),
      },
    ],
  })(AppModule);

  const app = await NestFactory.createApplicationContext(AppModule, { logger });
  return app.get(Transfers);
}
