import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { createClient, createCluster, createSentinel } from 'redis';
import { createClient as createClient5 } from 'redis5';
import type { Connection } from 'nestjs-redis-lock';
import { startBareCluster } from '../support/bare-cluster.js';
import { eventually } from '../support/eventually.js';
import { startFakeSentinel, type FakeSentinel } from '../support/fake-sentinel.js';
import { startContext, type NestContext } from '../support/nest-context.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import type { RedisServer } from '../support/redis-server.js';
import { rejection } from '../support/watch.js';

/** A delay that is longer than the store allows for one connection attempt, given `COMMAND_TIMEOUT`. */
const SLOW_MS = 2_500;
const COMMAND_TIMEOUT = 500;
const USER = 'locks';

interface Login {
  readonly username: string;
  readonly password: string;
}
interface Listener {
  onNext(login: Login): void;
}

/** A mock credentials provider that gives clients the Redis password. Tests can make it slow, or make it fail. */
class Tokens {
  password = 'first';
  beforeLogin: () => Promise<unknown> = () => Promise.resolve();
  isAsked = true;
  /** The subscribers of the streaming provider, which pushes new credentials as `@redis/entraid` does. */
  readonly listeners = new Set<Listener>();

  readonly onDemand = {
    type: 'async-credentials-provider',
    credentials: async (): Promise<Login> => {
      await this.beforeLogin();
      return { username: USER, password: this.password };
    },
  };
  readonly streamed = {
    type: 'streaming-credentials-provider',
    subscribe: async (listener: Listener): Promise<[Login, { dispose(): void }]> => {
      const login = await this.onDemand.credentials();
      this.listeners.add(listener);
      return [login, { dispose: () => void this.listeners.delete(listener) }];
    },
    onReAuthenticationError: () => undefined,
  };

  renew(password: string): void {
    this.password = password;
    for (const listener of this.listeners) listener.onNext({ username: USER, password });
  }
}

/** ioredis reads the password from its options, so this adds a getter there that returns the current one. */
const ofIoredis = (client: Redis | Redis5, tokens: Tokens): Connection => {
  tokens.isAsked = false;
  return Object.assign(client, {
    options: {
      ...client.options,
      username: USER,
      get password() {
        return tokens.password;
      },
    },
  });
};
const ofNodeRedis =
  (create: typeof createClient, provider: 'onDemand' | 'streamed') =>
  ({ href: url }: URL, tokens: Tokens): Connection =>
    create({ url, credentialsProvider: tokens[provider] } as object) as Connection;

/** How clients get their login. None of them ever connects. */
const SETUPS: Record<string, (url: URL, tokens: Tokens, sentinel: FakeSentinel) => Connection> = {
  'ioredis 6': ({ href }, tokens) => ofIoredis(new Redis(href, { lazyConnect: true }), tokens),
  'ioredis 5': ({ href }, tokens) => ofIoredis(new Redis5(href, { lazyConnect: true }), tokens),
  'node-redis 6, which fetches the login': ofNodeRedis(createClient, 'onDemand'),
  'node-redis 6, which subscribes': ofNodeRedis(createClient, 'streamed'),
  'node-redis 5, which fetches the login': ofNodeRedis(createClient5 as unknown as typeof createClient, 'onDemand'),
  'node-redis 5, which subscribes': ofNodeRedis(createClient5 as unknown as typeof createClient, 'streamed'),
  'a Sentinel of node-redis 6, which fetches the login': (_, { onDemand }, { host, port }) =>
    createSentinel({
      ...{ name: 'main', sentinelRootNodes: [{ host, port }] },
      nodeClientOptions: { credentialsProvider: onDemand } as object,
    }),
  'a Cluster of node-redis 6, which fetches the login': ({ href: url }, { onDemand }) =>
    createCluster({ rootNodes: [{ url }], defaults: { credentialsProvider: onDemand } as object }),
  'a Cluster of node-redis 6, which subscribes': ({ href: url }, { streamed }) =>
    createCluster({ rootNodes: [{ url }], defaults: { credentialsProvider: streamed } as object }),
};

describe('the login of a client', () => {
  let server: RedisServer;
  let sentinel: FakeSentinel;
  let context: NestContext;

  const setPassword = (password: string): Promise<unknown> =>
    server.command('ACL', 'SETUSER', USER, 'on', 'resetpass', `>${password}`, '~*', '&*', '+@all');
  const start = async (connection: Connection): Promise<void> => {
    context = await startContext({ lock: { connection, commandTimeout: COMMAND_TIMEOUT, keyPrefix: 'lock:' } });
  };
  const lock = (): Promise<unknown> =>
    eventually(() => context.locks.withLock('a', { backendWait: 100 }, () => true), HANG_TIMEOUT_MS);
  const logins = async (): Promise<number> =>
    Number(/cmdstat_auth:calls=(\d+)/.exec(String(await server.command('INFO', 'commandstats')))?.[1]);

  beforeEach(async () => {
    // A one-node Cluster also works for the clients that expect a single server.
    server = await startBareCluster();
    sentinel = await startFakeSentinel(server.port);
    await setPassword('first');
  });

  it.each(Object.entries(SETUPS))(
    'may take seconds, fail, be refused and change, and leaves nothing behind, with %s',
    async (_, connect) => {
      const tokens = new Tokens();
      tokens.beforeLogin = () => sleep(SLOW_MS);
      await start(connect(new URL(server.url), tokens, sentinel));
      await lock();
      let hasFailed = !tokens.isAsked;
      tokens.beforeLogin = () => {
        hasFailed = true;
        return Promise.reject(new Error('no token'));
      };
      await setPassword('second');
      await server.command('CLIENT', 'KILL', 'USER', USER);
      await eventually(() => hasFailed, HANG_TIMEOUT_MS);
      tokens.beforeLogin = () => Promise.resolve();
      await eventually(async () => {
        const { message } = await rejection(context.locks.acquire('a', { backendWait: 100 }));
        return message.includes('WRONGPASS');
      }, HANG_TIMEOUT_MS);
      tokens.renew('second');
      await lock();
      if (tokens.listeners.size > 0) {
        const before = await logins();
        tokens.renew('second');
        await eventually(async () => (await logins()) > before, HANG_TIMEOUT_MS);
      }
      await context.app.close();
      await eventually(
        async () => !String(await server.command('CLIENT', 'LIST')).includes(` user=${USER} `),
        HANG_TIMEOUT_MS,
      );
      expect(tokens.listeners.size).toBe(0);
    },
  );

  it('is sent over a connection that uses the lookup and localAddress options of the client', async () => {
    const names: string[] = [];
    const lookup = (
      name: string,
      options: { readonly all?: boolean },
      callback: (...reply: unknown[]) => void,
    ): void => {
      names.push(name);
      if (options.all === true) callback(null, [{ address: '127.0.0.1', family: 4 }]);
      else callback(null, '127.0.0.1', 4);
    };
    await server.command('CONFIG', 'SET', 'protected-mode', 'no');
    const socket = { host: 'redis.example', port: server.port, lookup, localAddress: '127.0.0.2' };
    await start(createClient({ socket, credentialsProvider: new Tokens().onDemand } as object));
    await lock();
    expect(new Set(names)).toEqual(new Set(['redis.example']));
    expect(await server.command('CLIENT', 'LIST')).toMatch(/ addr=127\.0\.0\.2:.* user=locks /u);
  });
});
