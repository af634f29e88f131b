// The class under test, and what its method reports about each run.
import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Controller, Get, GoneException, Injectable, Param, Res, StreamableFile, UseGuards } from '@nestjs/common';
import type { CanActivate, Type } from '@nestjs/common';
import { Observable } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { decoratorOf, type Surroundings } from './layers.js';
import { isLock, type CallPlan, type ResultKind, type Scenario } from './scenario.js';

/** Receives the events of the method. A call is named by its second argument. */
export interface Witness extends Surroundings {
  /** A request has arrived. Nest runs the interceptors next. */
  onRequest(call: string, response: ServerResponse): void;
  /** The body begins. Returns what it has to do. */
  onRun(
    call: string,
    run: { readonly self: string; readonly args: readonly unknown[] },
  ): CallPlan['runs'][number] | undefined;
  /** Work begins that needs the locks of the call. Returns a function that ends it. */
  onWork(call: string): () => void;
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
  readonly call: string;

  constructor(
    private readonly witness: Witness,
    private readonly self: object,
    private readonly args: readonly unknown[],
  ) {
    this.call = String(args.find((each) => typeof each === 'string' && each.startsWith('call-')));
  }

  /** The main part. `onBegun` gets a function that ends the work early, for a result that can be cancelled. */
  async run(onBegun?: (cancel: () => void) => void): Promise<string> {
    const { witness, call, args } = this;
    const plan = witness.onRun(call, { self: describeThis(this.self), args });
    const end = witness.onWork(call);
    onBegun?.(end);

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
    const end = this.witness.onWork(this.call);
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

/** The kind of a function matters to the decorator, so the async ones are written out. */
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
export function defineSubject(scenario: Scenario, version: 'locked' | 'twin', witness: Witness): Type<Subject> {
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

  const layers = scenario.stack.flatMap((layer, index) =>
    version === 'twin' && isLock(layer) ? [] : decoratorOf(layer, index, witness),
  );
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
  Param('id', { transform: (id: string) => ({ id }) })(prototype, 'run', 0);
  Param('call')(prototype, 'run', 1);
  if (result === 'own response') Res()(prototype, 'run', 2);

  const doorman: CanActivate = {
    canActivate(execution) {
      const http = execution.switchToHttp();
      witness.onRequest(http.getRequest().params.call, http.getResponse());
      return true;
    },
  };
  return [Get(':id/:call'), UseGuards(doorman)];
}
