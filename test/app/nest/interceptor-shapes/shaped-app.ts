import { setImmediate as nextTurn } from 'node:timers/promises';
import { ApolloDriver } from '@nestjs/apollo';
import { ConflictException, Controller, Get, Param, UseInterceptors } from '@nestjs/common';
import type { ExecutionContext, NestInterceptor, Type } from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { Args, GraphQLModule, Query, Resolver } from '@nestjs/graphql';
import { ClientProxyFactory, MessagePattern, Payload, Transport, type ClientProxy } from '@nestjs/microservices';
import { WithLock, WithLockInterceptor } from 'nestjs-redis-lock';
import { lastValueFrom } from 'rxjs';
import { freePort } from '../../../../tools/redis-server/free-port.js';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { cleanUp } from '../../../support/clean-up.js';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp, type Platform } from '../../../support/http-app.js';
import { appContext, type Shape, type Tools } from './shapes.js';

/** The places for an interceptor. "After ours" means that it follows a `WithLockInterceptor` at the same level. */
export const OUTSIDE_LOCK = ['global', 'class', 'below the lock'] as const;
export const INSIDE_LOCK = ['above the lock', 'global, after ours', 'class, after ours'] as const;
export type Place = (typeof OUTSIDE_LOCK | typeof INSIDE_LOCK)[number];

const TRANSPORTS = {
  http: { host: Controller, route: (name: string) => Get(`${name}/:id`), id: Param('id'), part: '{params.id}' },
  graphql: { host: Resolver, route: (name: string) => Query(name), id: Args('id'), part: '{args.id}' },
  tcp: { host: Controller, route: (name: string) => MessagePattern(name), id: Payload(), part: '{data}' },
};

/** Each transport has the same handler three times. The locked ones differ in when they acquire their key. */
export type Handler = 'unlocked' | 'beforePipes' | 'afterPipes';
const SCHEMA = 'type Query { unlocked(id: ID): String, beforePipes(id: ID): String, afterPipes(id: ID): String }';

export interface Case {
  /** One shape for each of the app's `places`. */
  readonly shapes: readonly Shape[];
  readonly transport: keyof typeof TRANSPORTS;
  /** With `'key is held'`, the handler without a lock throws a 409 itself, to mimic the refusal of the locked ones. */
  readonly outcome: 'returns' | 'throws' | 'key is held';
}

interface Reply {
  readonly status: number | 'value' | 'error';
  readonly body: unknown;
}

interface Call extends Case {
  readonly key: string;
  runs: number;
  readonly commits: Promise<Commit>[];
}

interface Commit {
  readonly shape: Shape;
  readonly place: Place;
  readonly wasLocked: boolean;
}

/** An app with one interceptor in each of its places. Each call chooses the shapes of those interceptors. */
export class ShapedApp {
  readonly #calls: Call[] = [];
  #http!: HttpApp;
  #client!: ClientProxy;

  /** @param places - the outermost first. */
  constructor(readonly places: readonly Place[]) {}

  async start(adapter: Platform['adapter']): Promise<this> {
    const tcp = { transport: Transport.TCP, options: { host: '127.0.0.1', port: await freePort() } } as const;
    const globals = this.#interceptorsAt('global').map((each) =>
      typeof each === 'function'
        ? { provide: APP_INTERCEPTOR, useClass: each }
        : { provide: APP_INTERCEPTOR, useValue: each },
    );

    this.#http = await startHttpApp({
      adapter,
      imports: [GraphQLModule.forRoot({ driver: ApolloDriver, typeDefs: SCHEMA })],
      controllers: [this.#handlersOf('http'), this.#handlersOf('tcp')],
      providers: [...globals, this.#handlersOf('graphql')],
      configure: (app) => app.connectMicroservice(tcp, { inheritAppConfig: true }),
    });
    await this.#http.app.startAllMicroservices();

    this.#client = ClientProxyFactory.create(tcp);
    cleanUp(() => this.#client.close());
    return this;
  }

  /** Rejects if the call leaves its lock behind. */
  async call(handler: Handler, given: Case): Promise<Reply & { runs: number; commits: Commit[] }> {
    const { locks } = this.#http;
    const id = this.#calls.length;
    const call: Call = { ...given, key: `order:${id}`, runs: 0, commits: [] };
    this.#calls.push(call);

    const otherHolder = call.outcome === 'key is held' ? await locks.acquire(call.key) : undefined;
    const reply = await this.#send(call.transport, handler, id);
    await otherHolder?.release();

    // A microservice responds without waiting for an emitted promise.
    const willCommit = call.outcome === 'returns' && call.shapes.every(({ awaitsCommit }) => awaitsCommit);
    if (call.transport === 'tcp' && willCommit) await eventually(() => call.commits.length > 0);

    const commits = await Promise.all(call.commits);
    await eventually(async () => !(await locks.inspect(call.key)));
    return { ...reply, runs: call.runs, commits };
  }

  async #send(transport: Case['transport'], handler: Handler, id: number): Promise<Reply> {
    if (transport === 'tcp') {
      return lastValueFrom(this.#client.send(handler, String(id))).then(
        (body) => ({ status: 'value', body }),
        (body) => ({ status: 'error', body }),
      );
    }
    if (transport === 'http') {
      const response = await fetch(`${this.#http.url}/${handler}/${id}`);
      return { status: response.status, body: await response.text() };
    }

    const body = JSON.stringify({ query: `{ result: ${handler}(id: ${id}) }` });
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${this.#http.url}/graphql`, { method: 'POST', headers, body });
    const { data, errors } = (await response.json()) as any;
    return errors === undefined ? { status: 'value', body: data.result } : { status: 'error', body: errors[0].message };
  }

  #handlersOf(transport: Case['transport']): Type {
    const { host, route, id, part } = TRANSPORTS[transport];
    const handlers: Type = Object.defineProperty(class {}, 'name', { value: transport });
    const lockOn = (key: string) => [WithLock(`order:${key}`, { wait: 0 }) as MethodDecorator];

    for (const [name, lock] of Object.entries({ unlocked: [], beforePipes: lockOn(part), afterPipes: lockOn('{0}') })) {
      handlers.prototype[name] = async (callId: string) => handle(this.#calls[Number(callId)]!);
      Reflect.defineMetadata('design:paramtypes', [String], handlers.prototype, name);
      id(handlers.prototype, name, 0);
      applyDecorators(handlers.prototype, name, [
        route(name),
        UseInterceptors(...this.#interceptorsAt('above')),
        ...lock,
        UseInterceptors(...this.#interceptorsAt('below')),
      ]);
    }
    UseInterceptors(...this.#interceptorsAt('class'))(handlers);
    host()(handlers);
    return handlers;
  }

  #interceptorsAt(level: 'global' | 'class' | 'above' | 'below'): (NestInterceptor | Type)[] {
    return this.places.flatMap((place, index) => {
      if (!place.startsWith(level)) return [];

      const interceptor: NestInterceptor = {
        intercept: (execution, next) => {
          const call = this.#calls[callIdOf(execution)]!;
          const shape = call.shapes[index]!;
          return shape.intercept(next, this.#toolsFor(execution, call, { shape, place }));
        },
      };
      return place.endsWith('after ours') ? [WithLockInterceptor, interceptor] : [interceptor];
    });
  }

  #toolsFor(execution: ExecutionContext, call: Call, committer: Omit<Commit, 'wasLocked'>): Tools {
    const reply = execution.switchToHttp().getResponse();
    const commit = async (value: unknown): Promise<unknown> => {
      const committed = this.#staysLocked(call.key).then((wasLocked) => ({ ...committer, wasLocked }));
      call.commits.push(committed);
      await committed;
      return value;
    };

    return {
      commit,
      // Without `async`, the promise would come from outside Jest's sandbox, and Nest's `instanceof` would miss it.
      inTransaction: async (work) =>
        nextTurn()
          .then(() => appContext.run('transaction', work))
          .then(commit),
      response: () => reply.raw ?? reply,
      respond: (body) => {
        reply.status(202).send(body);
        reply.send = () => reply;
      },
    };
  }

  /** A release that does not wait for the commit reaches Redis before the last of these reads. */
  async #staysLocked(key: string): Promise<boolean> {
    for (let read = 0; read < 3; read += 1) if (!(await this.#http.locks.inspect(key))) return false;
    return true;
  }
}

async function handle(call: Call): Promise<string> {
  call.runs += 1;
  await nextTurn();
  if (call.outcome !== 'returns') throw new ConflictException('sold out');
  return `done in ${appContext.getStore()}`;
}

function callIdOf(execution: ExecutionContext): number {
  const [first, second] = execution.getArgs();
  if (execution.getType() === 'rpc') return Number(first);
  return Number(execution.getType() === 'http' ? first.params.id : second.id);
}
