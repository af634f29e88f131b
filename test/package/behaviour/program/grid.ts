// The methods, locks and neighbours of the grid. Each combination is a class of its own.
import { AsyncLocalStorage } from 'node:async_hooks';
import { Controller, GoneException, type Type } from '@nestjs/common';
import { OnOneReplica, WithLock, type LockKeyContext } from 'nestjs-redis-lock';
import { finalize, Observable, of } from 'rxjs';
import { applyDecorators } from '../../../support/apply-decorators.js';
import { copyMetadata } from '../../../support/neighbours.js';

export const tenant = new AsyncLocalStorage<string>();

/** Notes a fact about the present case. */
export type Note = (fact: string, value: unknown) => void;

type Method = (...args: any[]) => any;

/** For each kind of method: how to write it around its body, and the return type that the compiler records. */
export const METHODS: Record<string, (body: (self: Subject, args: unknown[]) => string) => [Method, unknown]> = {
  async: (body) => [
    async function (this: Subject, ...args) {
      return body(this, args);
    },
    Promise,
  ],
  failing: (body) => [returning(body, () => Promise.reject(new GoneException())), Promise],
  inferred: (body) => [returning(body, (value) => Promise.resolve(value)), undefined],
  generator: (body) => [
    async function* (this: Subject, ...args) {
      yield body(this, args);
    },
    Object,
  ],
  observable: (body) => [returning(body, (value) => of(value)), Observable],
};

function returning(body: Method, wrap: (value: string) => unknown): Method {
  return function (this: Subject, ...args) {
    return wrap(body(this, args));
  };
}

export const LOCKS: Record<string, (name: string) => unknown> = {
  constant: (name) => WithLock(name, { wait: 0 }),
  argument: (name) => WithLock(`${name}:{0}`, { wait: 0 }),
  function: (name) => WithLock((context: LockKeyContext) => `${name}:${idOrFallback(context)}`, { wait: 0 }),
  job: (name) => OnOneReplica(name),
};

function idOrFallback({ args }: LockKeyContext): string {
  try {
    return String(args[0] ?? 'none');
  } catch {
    return 'fallback';
  }
}

interface Neighbour {
  readonly by: 'Proxy' | 'function';
  readonly copiesMetadata: boolean;
  readonly around?: (call: () => any) => unknown;
}

export const NEIGHBOURS: Record<string, Neighbour> = {
  'bare Proxy': { by: 'Proxy', copiesMetadata: false },
  'bare function': { by: 'function', copiesMetadata: false },
  Proxy: { by: 'Proxy', copiesMetadata: true },
  retry: { by: 'Proxy', copiesMetadata: true, around: (call) => (async () => call())().catch(call) },
  // This decorator checks the result for `subscribe` to tell an Observable from a promise.
  timer: {
    by: 'function',
    copiesMetadata: true,
    around(call) {
      const result = call();
      return typeof result.subscribe === 'function' ? result.pipe(finalize(() => undefined)) : result;
    },
  },
};

function decoratorOf({ by, copiesMetadata, around = (call) => call() }: Neighbour, note: Note): MethodDecorator {
  return (_target, _name, descriptor: PropertyDescriptor) => {
    const inner = descriptor.value as Method;
    function outer(this: unknown, ...args: unknown[]): unknown {
      note('arguments of the neighbour', JSON.stringify(args));
      return around(() => inner.apply(this, args));
    }

    descriptor.value =
      by === 'function' ? outer : new Proxy(inner, { apply: (_, self, args) => outer.apply(self, args) });
    if (copiesMetadata) copyMetadata(inner, descriptor.value);
  };
}

/** From the top down: the Neighbour, the Lock, and the Metadata of Nest, which is a guard, a listener or a schedule. */
export const ORDERS = ['NLM', 'NML', 'MNL', 'LNM', 'LMN', 'MLN'];

export class Subject {
  readonly #result = 'done';
  declare work: Method;

  /** Throws unless the method runs on its real instance. */
  static resultOf(self: Subject): string {
    return self.#result;
  }
}

export interface Case {
  /** Unique in the process. It names the route, the event, the schedule and the lock. */
  readonly name: string;
  readonly method: string;
  readonly lock: string;
  readonly neighbour: string;
  readonly order: string;
}

export interface SubjectInit {
  /** The decorators that go above all others. */
  readonly top: readonly MethodDecorator[];
  readonly metadata: readonly MethodDecorator[];
  readonly note: Note;
  readonly onRun: (args: unknown[]) => void;
}

export function defineSubject(each: Case, { top, metadata, note, onRun }: SubjectInit): Type<Subject> {
  class Worker extends Subject {}
  const [method, returnType] = METHODS[each.method]!((self, args) => {
    onRun(args);
    return Subject.resultOf(self);
  });
  Object.defineProperty(Worker.prototype, 'work', { value: method, writable: true, configurable: true });
  Reflect.defineMetadata('design:paramtypes', [String], Worker.prototype, 'work');
  Reflect.defineMetadata('design:returntype', returnType, Worker.prototype, 'work');

  const layers: Record<string, readonly MethodDecorator[]> = {
    N: [decoratorOf(NEIGHBOURS[each.neighbour]!, note)],
    L: [LOCKS[each.lock]!(each.name) as MethodDecorator],
    M: metadata,
  };
  applyDecorators(Worker.prototype, 'work', [...top, ...[...each.order].flatMap((letter) => layers[letter]!)]);
  Controller(each.name)(Worker);
  return Worker;
}
