import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { DashboardData } from '../../lib/ops/dashboard/dashboard.js';
import type { FeedEvent } from '../../sample/demo/control/event-feed.js';
import type { Fault, ProcessState } from '../../sample/demo/control/shop-event.js';
import { eventually } from '../support/eventually.js';
import { only, openSales, postTo, type SampleSales } from '../support/sample-sales.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

const PIECES = 10;
const BUYERS = 50;
const EXACTLY_SOLD_OUT = { delivered: PIECES, sold: PIECES, stock: 0 };

describe.each([
  { config: 'two processes on one Redis', shops: ['shop-1', 'shop-2'], variables: {} },
  { config: 'one process without Redis', shops: ['shop-1'], variables: { REDIS_SERVER_BIN: '/nowhere/redis-server' } },
])('the shop as $config', ({ shops, variables }) => {
  let sales: SampleSales;
  let url: string;

  beforeAll(async () => {
    sales = await openSales(variables);
    ({ url } = sales.sample);
  });

  // `close()` sends SIGINT, as ctrl-c does.
  afterAll(async () => expect(await sales.close()).toBe(0));

  it('oversells without the lock, because several buyers pay at the same time', async () => {
    const events = await sales.sell('sales');
    const { delivered, sold, stock } = lastLedger(events);
    expect(delivered).toBe(PIECES);
    expect(sold).toBeGreaterThan(PIECES);
    expect(stock).toBeGreaterThan(delivered - sold);
    expect(mostAtOnce(events)).toBeGreaterThan(1);
    const deliveries = only(events, 'delivery');
    expect(deliveries.map(({ shop }) => shop).sort()).toEqual(shops);
    expect(deliveries.filter(({ isUnloaded }) => isUnloaded)).toHaveLength(1);
  });

  it('sells exactly its stock with the lock, and the other buyers see that it is sold out', async () => {
    const events = await sales.sell('sales/locked');
    const { lastOrders, ...numbers } = lastLedger(events);
    expect(numbers).toEqual(EXACTLY_SOLD_OUT);
    const tokens = lastOrders.map(({ fencingToken }) => Number(fencingToken));
    expect(tokens).toEqual([...new Set(tokens)].sort((one, other) => other - one));
    const outcomes = only(events, 'left').map(({ outcome }) => outcome);
    expect(outcomes).toHaveLength(BUYERS);
    expect(outcomes.filter((outcome) => outcome === 'sold')).toHaveLength(PIECES);
    // If the machine freezes for longer than a lease, a buyer loses the lock, but the shop still sells its stock.
    const lost = only(events, 'lost').length;
    const soldOut = outcomes.filter((outcome) => outcome === 'sold out').length;
    expect(soldOut).toBeGreaterThanOrEqual(BUYERS - PIECES - lost);
    expect(mostAtOnce(events)).toBeLessThanOrEqual(1 + lost);
    expect(new Set(only(events, 'held').map(({ shop }) => shop))).toEqual(new Set(shops));
  });

  // The remaining tests only run with two processes.
  if (shops.length === 1) return;

  it('only accepts requests from its own page on this machine', async () => {
    const { port } = new URL(url);
    const foreign = ['https://shop.example', `http://localhost:${Number(port) - 1}`, 'null'];
    for (const origin of foreign)
      for (const path of ['sales', 'sales/locked/kill-shop', 'job/kill', 'inventory/1/restock'])
        expect((await postTo(`${url}/${path}`, { origin })).status).toBe(403);
    expect((await postTo(`${url}/sales/locked/unknown`, { origin: url })).status).toBe(400);
  });

  it('serves the dashboard of a process that takes locks, only to this machine', async () => {
    const statuses = ['localhost', 'shop.example'].map(async (host) => (await getAs(host, `${url}/locks`)).statusCode);
    expect(await Promise.all(statuses)).toEqual([200, 403]);
    const { process } = await askDashboard(url);
    expect(sales.sample.shopPids).toContain(process.pid);
    expect(process.minutes.length).toBeGreaterThan(0);
  });

  it('refuses the late write of a buyer whose lock was released by force', async () => {
    const sale = sales.sell('sales/locked/slow-buyer');
    const last = () => only(sales.page.events as FeedEvent[], 'broken').at(-1);
    await eventually(() => last()?.fault === 'slow-buyer', HANG_TIMEOUT_MS);
    // The dashboard may still show the previous holder for two seconds, so the release is retried.
    await eventually(async () => (await forceRelease(url, 'item:1')) === 'released', HANG_TIMEOUT_MS);
    const events = await sale;
    expect(lastLedger(events)).toMatchObject(EXACTLY_SOLD_OUT);
    expect(only(events, 'lost')).not.toEqual([]);
    expect(outcomeOf(events, last()?.buyer ?? 0)).toBe('too late');
  });

  // The fault tests come last, because they replace processes.
  describe('sells exactly its stock', () => testFaults(() => sales));
});

function lastLedger(events: readonly FeedEvent[]) {
  const { ledger } = only(events, 'ledger').at(-1) ?? {};
  if (ledger === undefined) throw new Error('The sale has no ledger event.');
  return ledger;
}

async function askDashboard(url: string): Promise<DashboardData> {
  return (await (await fetch(`${url}/locks/data`)).json()) as DashboardData;
}

/** @returns the outcome, or `undefined` if the dashboard does not show the lock. */
async function forceRelease(url: string, key: string): Promise<string | undefined> {
  const lock = (await askDashboard(url)).redis.locks.find((each) => each.key === key);
  if (lock === undefined) return undefined;
  const body = JSON.stringify({ key, turn: lock.turn });
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch(`${url}/locks/release`, { method: 'POST', headers, body });
  return ((await answer.json()) as { outcome: string }).outcome;
}

/** Sends a request with another host, as after DNS rebinding. */
async function getAs(host: string, url: string): Promise<IncomingMessage> {
  const request = get(url, { headers: { host } });
  const [answer] = (await once(request, 'response')) as [IncomingMessage];
  answer.resume();
  return answer;
}

/** The greatest number of buyers that paid at the same time. */
function mostAtOnce(events: readonly FeedEvent[]): number {
  let paying = 0;
  return Math.max(...events.map(({ type }) => (paying += type === 'charging' ? 1 : type === 'paid' ? -1 : 0)));
}

const DIED_ONCE = ['died and is being restarted.', 'is back.'];

/** Causes each fault in real processes during a sale. */
function testFaults(sales: () => SampleSales): void {
  it('when the shop with the lock is killed: the other one continues, and the first is restarted', async () => {
    const { events, broken, after } = await sellWithFault('kill-shop');
    expect(only(after, 'charging')[0]?.shop).not.toBe(broken.shop);
    expect(outcomeOf(events, broken.buyer)).toBe('cut off');
    expect(statesOf(broken.shop, after)).toEqual(['down', 'up']);
    expect(printed(broken.shop)).toEqual(DIED_ONCE);
  });

  it('when the shop with the lock is frozen: it notices the loss, and its late write is refused', async () => {
    const frozen = () => only(sales().page.events as FeedEvent[], 'process').at(-1);
    const sale = sellWithFault('freeze-shop');
    await eventually(() => frozen()?.state === 'frozen', HANG_TIMEOUT_MS);
    const { redis } = await askDashboard(sales().sample.url); // The other shop answers.
    expect(frozen()?.state).toBe('frozen');
    expect(redis.problem).toBeUndefined();
    const { events, broken, after } = await sale;
    expect(only(after, 'charging')[0]?.shop).not.toBe(broken.shop);
    expect(only(after, 'lost').map(({ shop }) => shop)).toContain(broken.shop);
    expect(only(after, 'refused').map(({ order }) => order.buyer)).toContain(broken.buyer);
    expect(outcomeOf(events, broken.buyer)).toBe('too late');
  });

  it('when Redis loses the lock of a paying buyer: the shop reclaims it', async () => {
    const { events, broken, after } = await sellWithFault('restart-redis');
    expect(statesOf('Redis', after)).toEqual(['down', 'up']);
    expect(printed('Redis')).toEqual(DIED_ONCE);
    expect([...only(after, 'lost'), ...only(after, 'refused')]).toEqual([]);
    expect(outcomeOf(events, broken.buyer)).toBe('sold');
  });

  it('when Redis is frozen: nobody gets the lock', async () => {
    const { events } = await sellWithFault('freeze-redis');
    const changeTo = (wanted: ProcessState, from: number): number =>
      events.findIndex(
        (event, index) => index >= from && event.type === 'process' && event.name === 'Redis' && event.state === wanted,
      );
    const frozen = changeTo('frozen', 0);
    const up = changeTo('up', frozen);
    expect(up).toBeGreaterThan(frozen);
    expect(frozen).toBeGreaterThan(-1);
    expect(only(events.slice(frozen, up), 'charging')).toEqual([]);
    expect(only(events.slice(up), 'charging')).not.toEqual([]);
  });

  /** The lines that the launcher printed about a process, from its death until it is back. */
  function printed(processName: string): string[] {
    const lines = sales()
      .sample.output()
      .split('\n')
      .filter((line) => line.startsWith(`${processName} `));
    const deaths = lines.filter((line) => line.includes('died and')).length;
    const death = lines.findIndex((line) => line.includes('died and'));
    return lines.slice(death, death + 1 + deaths).map((line) => line.slice(processName.length + 1));
  }

  /** @returns all events of the sale, the event of the fault, and the events from then on. */
  async function sellWithFault(fault: Fault) {
    const events = await sales().sell(`sales/locked/${fault}`);
    const { lastOrders: _, ...numbers } = lastLedger(events);
    expect(numbers).toEqual(EXACTLY_SOLD_OUT);
    const [broken] = only(events, 'broken');
    if (broken?.fault !== fault) throw new Error(`The sale was over before ${fault}.`);
    return { events, broken, after: events.slice(events.indexOf(broken)) };
  }
}

function outcomeOf(events: readonly FeedEvent[], buyer: number): string | undefined {
  return only(events, 'left').find((event) => event.buyer === buyer)?.outcome;
}

/** The states of a process, starting with its first death. */
function statesOf(processName: string, events: readonly FeedEvent[]): string[] {
  const processes = only(events, 'process').filter(({ name }) => name === processName);
  const states = processes.map(({ state }) => state);
  return states.slice(states.indexOf('down'));
}
