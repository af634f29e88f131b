import { beforeAll, describe, expect, it } from '@jest/globals';
import { GoneException, type DynamicModule } from '@nestjs/common';
import { ApolloDriver, type ApolloDriverConfig } from '@nestjs/apollo';
import {
  Field,
  GraphQLModule,
  ID,
  Int,
  ObjectType,
  Parent,
  Query,
  ResolveField,
  Resolver,
  type GqlModuleOptions,
} from '@nestjs/graphql';
import { MercuriusDriver, type MercuriusDriverConfig } from '@nestjs/mercurius';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { CurrentLock, RedisLockService, WithLock, type Lock, type LockKeyContext } from 'nestjs-redis-lock';
import { startHttpApp, type HttpApp } from '../../support/http-app.js';
import { withoutLeak } from '../../support/leaks.js';
import { Listening } from '../../support/listen.js';

@ObjectType()
class Order {
  @Field(() => ID)
  id!: string;
}

@Resolver(() => Order, { isAbstract: true })
class StockResolver {
  constructor(protected readonly locks: RedisLockService) {}

  @ResolveField(() => String)
  async inherited(@Parent() { id }: Order): Promise<string> {
    return this.locks.withLock(`stock:${id}`, { wait: 0 }, ({ key }) => key);
  }
}

@Resolver(() => Order)
class OrderResolver extends StockResolver {
  @Query(() => [Order])
  orders(): Order[] {
    return ['secret-1', 'secret-2'].map((id) => ({ id }));
  }

  @ResolveField(() => String)
  @WithLock('stock:{0.id}', { wait: 0 })
  async locked(@Parent() _order: Order, @CurrentLock() lock?: Lock): Promise<string> {
    return Promise.resolve((lock ?? this.locks.current())?.key ?? 'none');
  }

  /** Interceptors for fields, if enabled, run before Nest has created `args`. The key then comes from `execution`. */
  @ResolveField(() => String)
  @WithLock(({ execution, args }: LockKeyContext<[Order]>) => `stock:${(execution?.getArgByIndex(0) ?? args[0]).id}`)
  async byFunction(@Parent() _order: Order): Promise<string> {
    return String(this.locks.current()?.key);
  }

  @ResolveField(() => String)
  async service(@Parent() order: Order): Promise<string> {
    return this.inherited(order);
  }

  @ResolveField(() => String)
  @WithLock('other:{0.id}')
  async within(@Parent() order: Order): Promise<string> {
    return this.inherited(order);
  }

  @ResolveField(() => String)
  asserted(@Parent() { id }: Order): string {
    this.locks.assertLocked(`stock:${id}`);
    return 'ran';
  }

  @ResolveField(() => String)
  async throws(): Promise<string> {
    return Promise.reject(new GoneException('its own'));
  }

  @ResolveField(() => Int)
  length(@Parent() { id }: Order): number {
    return id.length;
  }
}

type Enhancers = NonNullable<GqlModuleOptions['fieldResolverEnhancers']>;

const apollo = (fieldResolverEnhancers: Enhancers): DynamicModule =>
  // Includes stack traces, as the driver does if NODE_ENV is not set.
  GraphQLModule.forRoot<ApolloDriverConfig>({
    driver: ApolloDriver,
    autoSchemaFile: true,
    includeStacktraceInErrorResponses: true,
    fieldResolverEnhancers,
  });

const mercurius = (fieldResolverEnhancers: Enhancers): DynamicModule =>
  GraphQLModule.forRoot<MercuriusDriverConfig>({
    driver: MercuriusDriver,
    autoSchemaFile: true,
    fieldResolverEnhancers,
  });

const APPS: readonly { driver: string; graphql: (enhancers: Enhancers) => DynamicModule; enhancers: Enhancers }[] = [
  { driver: 'Apollo', graphql: apollo, enhancers: [] },
  { driver: 'Apollo', graphql: apollo, enhancers: ['interceptors'] },
  { driver: 'Apollo', graphql: apollo, enhancers: ['filters'] },
  { driver: 'Mercurius', graphql: mercurius, enhancers: [] },
  { driver: 'Mercurius', graphql: mercurius, enhancers: ['guards', 'interceptors', 'filters'] },
];

describe.each(APPS)('fields of $driver, with fieldResolverEnhancers: $enhancers', ({ graphql, enhancers }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({
      adapter: () => new FastifyAdapter(),
      imports: [graphql(enhancers)],
      providers: [OrderResolver],
    });
  });

  const ask = async (field: string): Promise<any> => {
    const headers = { 'content-type': 'application/json' };
    const body = JSON.stringify({ query: `{ orders { ${field} } }` });
    return (await fetch(`${http.url}/graphql`, { method: 'POST', headers, body })).json();
  };

  it.each(['locked', 'byFunction', 'service', 'inherited'])(
    'can use their parent object in the key, and take each lock once (%s)',
    async (field) => {
      const answers = ['stock:secret-1', 'stock:secret-2'].map((key) => ({ [field]: key }));
      const events = new Listening();
      expect(await ask(field)).toEqual({ data: { orders: answers } });
      expect([events.on('held').length, events.on('released').length]).toEqual([2, 2]);
    },
  );

  it.each([
    { field: 'locked', status: 409, code: 'LOCK_NOT_ACQUIRED' },
    { field: 'service', status: 409, code: 'LOCK_NOT_ACQUIRED' },
    { field: 'within', status: 409, code: 'LOCK_NOT_ACQUIRED' },
    { field: 'asserted', status: 500, code: 'LOCK_NOT_HELD' },
  ])('send $code and $status to the client, but no key ($field)', async ({ field, status, code }) => {
    const lock = await http.locks.acquire('stock:secret-1');
    const { errors } = withoutLeak(await ask(field), 'stock:');
    await lock.release();
    expect(errors[0]).toMatchObject({
      message: expect.any(String),
      extensions: { status, originalError: { statusCode: status, code } },
    });
  });

  it('do not change the values and errors of other resolvers', async () => {
    expect(await ask('id length')).toEqual({
      data: { orders: [1, 2].map((each) => ({ id: `secret-${each}`, length: 8 })) },
    });
    expect((await ask('throws')).errors[0]).toMatchObject({ message: 'its own' });
  });
});
