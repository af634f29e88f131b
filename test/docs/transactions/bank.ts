import { AsyncLocalStorage } from 'node:async_hooks';
import { Injectable } from '@nestjs/common';
import { Pool, type PoolClient } from 'pg';
import { Checkpoint } from '../../support/checkpoint.js';

/** Accounts in PostgreSQL. As with an ORM, queries find their transaction in the async context. */
@Injectable()
export class Bank {
  readonly afterRead = new Checkpoint();
  readonly beforeCommit = new Checkpoint();
  readonly current = new AsyncLocalStorage<PoolClient>();

  /** Private, so that the module cannot see the transactions, as with a library that it does not know. */
  readonly #pool: Pool;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  get pool(): Pool {
    return this.#pool;
  }

  async begin(): Promise<PoolClient> {
    const sql = await this.pool.connect();
    await sql.query('begin');
    return sql;
  }

  async commit(sql: PoolClient): Promise<void> {
    await this.beforeCommit.pass();
    await sql.query('commit');
    sql.release();
  }

  /** Joins the caller's transaction if it has one. */
  async transaction<T>(work: (sql: PoolClient) => Promise<T>): Promise<T> {
    const outer = this.current.getStore();
    if (outer !== undefined) return work(outer);

    const sql = await this.begin();
    try {
      const result = await this.current.run(sql, work, sql);
      await this.commit(sql);
      return result;
    } catch (error) {
      await sql.query('rollback');
      sql.release();
      throw error;
    }
  }

  async readBalance(sql: PoolClient, id: number): Promise<number> {
    const { rows } = await sql.query<{ balance: number }>('select balance from account where id = $1', [id]);
    await this.afterRead.pass();
    return rows[0]!.balance;
  }

  async writeBalance(sql: PoolClient, id: number, balance: number): Promise<void> {
    await sql.query('update account set balance = $2 where id = $1', [id, balance]);
  }

  /** Needs an open transaction. */
  async addToBalance(id: number, amount: number): Promise<void> {
    const sql = this.current.getStore()!;
    await this.writeBalance(sql, id, (await this.readBalance(sql, id)) + amount);
  }
}
