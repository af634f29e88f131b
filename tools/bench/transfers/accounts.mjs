import { Client } from 'pg';

export const ACCOUNTS = 20;

const OPENING_BALANCE = 1_000_000;

/** The sum of all balances, which no transfer may change. */
export const TOTAL = ACCOUNTS * OPENING_BALANCE;

/** Creates the accounts, in place of any earlier ones. */
export async function openAccounts(url) {
  await query(
    url,
    `drop table if exists account;
     create table account (id integer primary key, balance integer not null);
     insert into account select generate_series(1, ${ACCOUNTS}), ${OPENING_BALANCE}`,
  );
}

export async function readTotal(url) {
  const { rows } = await query(url, 'select sum(balance) as total from account');
  return Number(rows[0].total);
}

/** Sends `sql` over a new connection. */
export async function query(url, sql) {
  const client = new Client(url);
  await client.connect();
  try {
    return await client.query(sql);
  } finally {
    await client.end();
  }
}
