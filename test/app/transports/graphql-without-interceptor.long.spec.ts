import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { ApolloDriver } from '@nestjs/apollo';
import type { Provider, Type } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { Args, GraphQLModule, Query, ResolveField, Resolver, type GqlModuleOptions } from '@nestjs/graphql';
import { lockKey, WithLock, WithLockInterceptor, type LockKey } from 'nestjs-redis-lock';
import { startHttpApp } from '../../support/http-app.js';

const typeDefs = 'type Shop { report(month: Int): String } type Query { shop: Shop, status(id: Int): String }';

async function ask(query: string, providers: Provider[], options: GqlModuleOptions = {}) {
  const imports = [GraphQLModule.forRoot({ driver: ApolloDriver, typeDefs, ...options })];
  const { url, log } = await startHttpApp({ imports, providers });
  const atStart = log.at('warn', 'error');

  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${url}/graphql`, { method: 'POST', headers, body: JSON.stringify({ query }) });
  const { errors } = (await response.json()) as { errors?: unknown };
  return { works: errors === undefined, atStart, log: log.at('warn', 'error').join('\n') };
}

describe('a field', () => {
  function report(key: LockKey, options?: GqlModuleOptions) {
    @Resolver('Shop')
    class Shops {
      @Query('shop')
      shop(): object {
        return {};
      }

      @ResolveField('report')
      @WithLock(key)
      async report(@Args('month') month: number): Promise<string> {
        return `report ${month}`;
      }
    }
    return ask('{ shop { report(month: 3) } }', [Shops], options);
  }

  it.each<[string, LockKey]>([
    ['template', 'report:{args.month}'],
    ['key function', ({ data }) => lockKey`report:${data.month}`],
  ])('whose %s reads the query works with the option that the log names', async (_, key) => {
    expect(await report(key)).toMatchObject({ works: false, log: expect.stringContaining('fieldResolverEnhancers') });
    expect(await report(key, { fieldResolverEnhancers: ['interceptors'] })).toMatchObject({ works: true, log: '' });
  });

  it('needs no option for {0}', async () => {
    expect(await report('report:{0}')).toMatchObject({ works: true, log: '' });
  });
});

describe('a resolver', () => {
  // From 14.2 on, @nestjs/graphql does not start if a resolver names an interceptor that its module lacks.
  const { version } = JSON.parse(readFileSync('node_modules/@nestjs/graphql/package.json', 'utf8')) as {
    version: string;
  };
  const nestRefuses = version.localeCompare('14.2', 'en', { numeric: true }) >= 0;
  const refusal = { error: expect.stringMatching(/Orders\.status.*WithLockInterceptor.*useClass/u) };

  @Resolver()
  class Orders {
    @Query('status')
    @WithLock('order:{args.id}')
    async status(): Promise<string> {
      return 'paid';
    }
  }

  class Ledger {
    @WithLock('ledger')
    async book(): Promise<void> {}
  }

  const fromFactory = (type: Type<object>): Provider => ({ provide: type, useFactory: () => new type() });
  const outcomeWith = (providers: Provider[]) =>
    ask('{ status(id: 1) }', providers).catch((error: Error) => ({ error: error.message }));

  it.each<[string, Provider]>([
    ['useFactory', fromFactory(Orders)],
    ['useValue', { provide: 'ORDERS', useValue: new Orders() }],
  ])('from %s is reported at the start', async (name, provider) => {
    const warning = { works: false, atStart: [expect.stringMatching(`Orders.status.*${name}`)] };
    expect(await outcomeWith([provider])).toMatchObject(nestRefuses ? refusal : warning);
  });

  it('from a factory works with the global interceptor, unless Nest refuses it', async () => {
    const providers = [fromFactory(Orders), { provide: APP_INTERCEPTOR, useClass: WithLockInterceptor }];
    expect(await outcomeWith(providers)).toMatchObject(nestRefuses ? refusal : { works: true, log: '' });
  });

  it.each<[string, Provider[]]>([
    ['as a class, beside a locked service from a factory', [Orders, fromFactory(Ledger)]],
    ['with useClass', [{ provide: Orders, useClass: Orders }]],
    ['with an alias', [Orders, { provide: 'ALIAS', useExisting: Orders }]],
    ['from a factory, beside a locked class', [fromFactory(Orders), Ledger]],
  ])('%s works without a warning', async (_, providers) => {
    expect(await ask('{ status(id: 1) }', providers)).toMatchObject({ works: true, log: '' });
  });
});
