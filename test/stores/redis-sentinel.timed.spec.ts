import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import type { ClientFactory } from '../../lib/locks/stores/connection/client-factory.js';
import { Connection } from '../../lib/locks/stores/connection/connection.js';
import { runCommand } from '../../lib/locks/stores/connection/script-command.js';
import { blockEventLoop } from '../support/block-event-loop.js';
import { cleanUp } from '../support/clean-up.js';
import { clientsLike } from '../support/clients-like.js';
import { eventually } from '../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../support/fake-sentinel.js';
import { startRedis, type RedisServer } from '../support/redis-server.js';

interface Options {
  readonly name: string;
  readonly sentinels: { host: string; port: number }[];
}

/** How an app passes its Sentinels. */
const SETUPS: Record<string, (options: Options) => ClientFactory> = {
  options: clientsLike,
  'a client of ioredis': (options) => clientsLike(new Redis({ ...options, lazyConnect: true })),
  'a Sentinel of node-redis': ({ name, sentinels }) =>
    clientsLike(createSentinel({ name, sentinelRootNodes: sentinels })),
};

/** How often the connection under test has lost or replaced an open socket. */
let disconnects = 0;

async function connect(clients: ClientFactory): Promise<Connection> {
  disconnects = 0;
  const connection = new Connection({
    createClient: clients.createClient,
    handshake: (commands) => commands.eval('return 1', 0),
    isBackground: true,
    onDisconnect: () => void (disconnects += 1),
  });
  connection.open();
  cleanUp(() => connection.close());
  await eventually(() => connection.isOpen);
  return connection;
}

describe.each(Object.entries(SETUPS))('a connection to the master that Sentinels report, with %s,', (_, clientsOf) => {
  let servers: [RedisServer, RedisServer];
  let sentinels: [FakeSentinel, FakeSentinel];
  let connection: Connection;

  const port = async (): Promise<number> => {
    const info = String(await runCommand(connection, (client) => client.info('server')).catch(() => ''));
    return Number(/^tcp_port:(\d+)/mu.exec(info)?.[1]);
  };

  beforeAll(async () => {
    servers = await Promise.all([startRedis(), startRedis()]);
  });
  beforeEach(async () => {
    const master = servers[0].port;
    sentinels = [await startFakeSentinel(master), await startFakeSentinel(master)];
    connection = await connect(
      clientsOf({ name: 'main', sentinels: sentinels.map((each) => ({ host: each.host, port: each.port })) }),
    );
    await eventually(() => sentinels.every(({ listeners }) => listeners === 1));
  });
  afterEach(async () => {
    await connection.close();
    await eventually(() => sentinels.every(({ listeners }) => listeners === 0));
  });

  it('moves once as soon as a Sentinel reports another master, although the others still name the old one', async () => {
    const [old, next] = servers.map((server) => server.port) as [number, number];
    for (const [round, master] of [next, old, next, old].entries()) {
      // The second Sentinel announces the failover later, because real Sentinels take up to two seconds to learn of it.
      const [first, second] = round < 2 ? sentinels : sentinels.toReversed();
      first?.announce(master);
      await eventually(() => disconnects === round + 1);
      expect(await port()).toBe(master);
      second?.announce(master);
    }
  });

  // This can happen if `natMap` maps the old and the new master to the same address.
  it('stays open after a failover that leads to the same address', async () => {
    const [master] = servers;
    const [first] = sentinels;
    const before = first.masterQueries;
    first.announce(master.port);
    await eventually(() => first.masterQueries > before);

    expect(await port()).toBe(master.port);
    expect(disconnects).toBe(0);
  });

  it('ignores the failover of a master with another name', async () => {
    const [master, other] = servers;
    for (const sentinel of sentinels) sentinel.announceOther('main-2', other.port);

    // Closing the first Sentinel makes the process query the second. By then, it has read the first one's message.
    const [first, second] = sentinels;
    const before = second.masterQueries;
    first.close();
    await eventually(() => second.masterQueries > before);

    expect(await port()).toBe(master.port);
    expect(disconnects).toBe(0);
  });

  it('stays open after a stall of the process', async () => {
    blockEventLoop(1_200);
    expect(await port()).toBe(servers[0].port);
    expect(disconnects).toBe(0);
  });

  it('reconnects if the process has missed a failover during a stall', async () => {
    const [, next] = servers;
    for (const sentinel of sentinels) sentinel.learn(next.port);
    blockEventLoop(2_000);
    expect(await port()).toBe(next.port);
  });

  it('believes a Sentinel that has corrected itself', async () => {
    const [master, former] = servers.map((server) => server.port) as [number, number];
    const [, late] = sentinels;
    for (const present of [former, master]) {
      late.learn(present);
      const before = late.masterQueries;
      await eventually(async () => {
        if ((await port()) !== present) connection.reconnect();
        return (await port()) === present;
      });
      // If the connection still distrusted this Sentinel, it would keep querying it for five seconds.
      expect(late.masterQueries - before).toBeLessThan(4);
    }
  });

  it('does not use a master that was frozen while it connected, if another one has been reported since', async () => {
    const [old, next] = servers;
    const queryCount = (): number => sentinels.reduce((sum, { masterQueries }) => sum + masterQueries, 0);
    const before = queryCount();
    old.freeze();
    connection.reconnect();
    await eventually(() => queryCount() > before);
    for (const sentinel of sentinels) sentinel.announce(next.port);
    old.resume();
    await eventually(async () => (await port()) === next.port);
  });
});

it.each([true, false])(
  'queries a Sentinel for the other Sentinels if updateSentinels is %s',
  async (updateSentinels) => {
    const server = await startRedis();
    const sentinel = await startFakeSentinel(server.port);
    const options = { name: 'main', sentinels: [{ host: sentinel.host, port: sentinel.port }], updateSentinels };
    await connect(clientsLike(options));
    expect(sentinel.sentinelQueries > 0).toBe(updateSentinels);
  },
);
