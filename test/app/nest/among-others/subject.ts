// The class under test, and what its method reports about each run.
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Controller, Get, GoneException, Injectable, Param, Res, StreamableFile, UseGuards } from '@nestjs/common';
import type { CanActivate, Type } from '@nestjs/common';
import { Observable } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { currentContext, type CallContext } from './call-context.js';
import { decoratorsOf, decoratorsOfTwin, ORDERS, type Surroundings } from './layers.js';
import type { CallPlan, ResultKind, Scenario } from './scenario.js';

export type Version = 'locked' | 'twin';

/** Receives the events of the method. `context` is the async context in which the method was called. */
export interface Witness extends Surroundings {
  /** A request has passed its guards. Nest runs the interceptors next. */
  onRequest(call: string, response: ServerResponse): void;
  /** The body begins. Resolves with what it has to do, once it may continue. */
  onRun(context: CallContext, self: string, args: readonly unknown[]): Promise<CallPlan['runs'][number] | undefined>;
  /** Work begins that needs the locks of the call. Returns a function that ends it. */
  onWork(context: CallContext): () => void;
  responseOf(call: string): ServerResponse;
}

export interface Subject {
  run(...args: unknown[]): unknown;
}

class Plain {
  static readonly instances = new WeakSet<object>();

  constructor() {
    Plain.instances.add(this);
  }
}

class Secretive extends Plain {
  readonly #secret = 'an instance with its private member';

  static secretOf(self: Secretive): string {
    return self.#secret;
  }
}

function describeThis(self: object): string {
  if (self instanceof Secretive) return Secretive.secretOf(self);
  if (Plain.instances.has(self)) return 'an instance';
  return self instanceof Plain ? 'a Proxy of an instance' : 'something else';
}

/** One call of the method. */
class Body {
  readonly context = currentContext();
  readonly call = this.context.call;

  constructor(
    private readonly witness: Witness,
    private readonly self: object,
    private readonly args: readonly unknown[],
  ) {}

  /** Does the method's work. `onBegun` gets a function that ends the work early, as an unsubscribe has to. */
  async run(onBegun?: (cancel: () => void) => void): Promise<string> {
    const { witness, context, call, args } = this;
    const end = witness.onWork(context);
    onBegun?.(end);

    const plan = await witness.onRun(context, describeThis(this.self), args);
    await nextTurn();
    if (plan === 'stalls') {
      witness.timers.get(call)?.();
      await nextTurn();
      await nextTurn();
    }

    end();
    if (plan === 'fails') throw new GoneException(`${call} has failed`);
    return `the result of ${call}`;
  }

  /** The part that comes after the method has returned. */
  async finish(): Promise<string> {
    const end = this.witness.onWork(this.context);
    await nextTurn();
    await nextTurn();
    end();
    return `the rest of ${this.call}`;
  }

  async *values(): AsyncGenerator<string> {
    yield await this.run();
    yield await this.finish();
  }

  async respond(): Promise<void> {
    await this.run();
    void this.finish().then((text) => this.witness.responseOf(this.call).end(text));
  }

  async download(): Promise<StreamableFile> {
    await this.run();
    const chunks = async function* (body: Body): AsyncGenerator<string> {
      yield await body.finish();
    };
    return new StreamableFile(Readable.from(chunks(this)));
  }

  observe(): Observable<string> {
    return new Observable((subscriber) => {
      this.run((cancel) => subscriber.add(cancel)).then(
        (value) => {
          subscriber.next(value);
          subscriber.complete();
        },
        (error: unknown) => subscriber.error(error),
      );
    });
  }
}

/** `@WithLock()` detects `async` and `async *` methods, so those two are written out instead of using `returning()`. */
function methodOf(result: ResultKind, witness: Witness): Subject['run'] {
  const returning = (make: (body: Body) => unknown): Subject['run'] =>
    function (this: object, ...args) {
      return make(new Body(witness, this, args));
    };

  const methods: Record<ResultKind, Subject['run']> = {
    async async(...args) {
      return new Body(witness, this, args).run();
    },
    async *generator(...args) {
      yield* new Body(witness, this, args).values();
    },
    promise: returning((body) => body.run()),
    'lazy query': returning((body) => ({ then: (...handlers: []) => body.run().then(...handlers) })),
    iterable: returning((body) => body.values()),
    observable: returning((body) => body.observe()),
    download: returning((body) => body.download()),
    'own response': returning((body) => body.respond()),
    function: returning((body) => body.run().then(() => () => body.finish())),
    procedure: returning((body) => body.run().then(() => ({ '~orpc': { handler: () => body.finish() } }))),
  };
  return methods[result];
}

/** Defines the controller or provider of a scenario. Its twin has the same neighbours, but no `@WithLock()`. */
export function defineSubject(scenario: Scenario, version: Version, witness: Witness): Type<Subject> {
  const Base: Type = scenario.hasPrivateMember ? Secretive : Plain;
  class Owner extends Base {
    run(..._args: unknown[]): unknown {
      return undefined;
    }
  }
  Owner.prototype.run = Object.defineProperties(methodOf(scenario.result, witness), {
    name: { value: 'run' },
    length: { value: scenario.parameters },
  });
  Reflect.defineMetadata('design:paramtypes', Array(scenario.parameters).fill(Object), Owner.prototype, 'run');
  if (scenario.result === 'observable') Reflect.defineMetadata('design:returntype', Observable, Owner.prototype, 'run');

  const layers = (version === 'twin' ? decoratorsOfTwin : decoratorsOf)(scenario.stack, witness);
  const route = scenario.host === 'provider' ? [] : routeOf(Owner.prototype, scenario, witness);
  applyDecorators(Owner.prototype, 'run', [...route, ...layers]);

  class Heir extends Owner {}
  class Override extends Owner {
    override run(...args: unknown[]): unknown {
      return super.run(...args);
    }
  }
  const type = { own: Owner, inherited: Heir, 'called through super': Override }[scenario.heritage];
  (scenario.host === 'provider' ? Injectable() : Controller(version))(type);
  return type;
}

function routeOf(prototype: object, { result }: Scenario, witness: Witness): MethodDecorator[] {
  Param('id', { transform: (id: string) => ORDERS[id] })(prototype, 'run', 0);
  Param('note')(prototype, 'run', 1);
  if (result === 'own response') Res()(prototype, 'run', 2);

  const doorman: CanActivate = {
    canActivate(execution) {
      witness.onRequest(currentContext().call, execution.switchToHttp().getResponse());
      return true;
    },
  };
  return [Get(':id/:note'), UseGuards(doorman)];
}
