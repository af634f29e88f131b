// The ways in which apps and libraries write an interceptor. Most of them are ways to wrap a transaction.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { ServerResponse } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { NotFoundException, type CallHandler } from '@nestjs/common';
import {
  catchError,
  concatMap,
  defer,
  delay,
  finalize,
  firstValueFrom,
  from,
  ignoreElements,
  lastValueFrom,
  map,
  merge,
  Observable,
  of,
  share,
  switchMap,
  tap,
  timer,
} from 'rxjs';
import { named } from '../../../support/named.js';

/** Handlers include the value of this storage in their response. */
export const appContext = new AsyncLocalStorage<string>();

export interface Tools {
  /** Resolves with `value`. */
  readonly commit: (value?: unknown) => Promise<unknown>;
  /** Begins a transaction, runs `work` in its async context, and commits. */
  readonly inTransaction: (work: () => Promise<unknown>) => Promise<unknown>;
  /** Only for a shape that `needsHttp`. */
  readonly response: () => ServerResponse;
  readonly respond: (body: unknown) => void;
}

export interface Shape {
  readonly name: string;
  readonly intercept: (next: CallHandler, tools: Tools) => Observable<unknown> | Promise<Observable<unknown>>;
  /** True if the interceptor commits a transaction as part of its result, so an HTTP response waits for the commit. */
  readonly awaitsCommit?: true;
  /** True if the interceptor emits a promise. In a microservice, Nest only awaits it from 12.9 on, and never a lazy query. */
  readonly emitsPromise?: true;
  /** True if it can wrap any other shape: it waits for completion, and does not drop or delay an emitted promise. */
  readonly wrapsAny?: true;
  readonly needsHttp?: true;
  readonly skipsHandler?: true;
}

const lastOf = (next: CallHandler) => (): Promise<unknown> => lastValueFrom(next.handle());
const rollBack = catchError((error: Error) => nextTurn().then(() => Promise.reject(error)));

async function begin(next: CallHandler): Promise<Observable<unknown>> {
  await nextTurn();
  return next.handle();
}

/** Like a query builder, the result runs again each time it is awaited. */
export function lazy(run: () => Promise<unknown>): PromiseLike<unknown> {
  return { then: (onValue, onError) => run().then(onValue, onError) };
}

export const SHAPES = named<Shape>({
  'from(lastValueFrom())': {
    awaitsCommit: true,
    wrapsAny: true,
    intercept: (next, { inTransaction }) => from(inTransaction(lastOf(next))),
  },
  'defer(firstValueFrom())': {
    awaitsCommit: true,
    intercept: (next, { inTransaction }) => defer(() => inTransaction(() => firstValueFrom(next.handle()))),
  },
  'a promise around subscribe()': {
    awaitsCommit: true,
    intercept: (next, { inTransaction }) =>
      from(
        inTransaction(() => new Promise((resolve, error) => void next.handle().subscribe({ next: resolve, error }))),
      ),
  },
  'of(await …)': {
    awaitsCommit: true,
    wrapsAny: true,
    intercept: async (next, { inTransaction }) => of(await inTransaction(lastOf(next))),
  },
  'concatMap()': {
    awaitsCommit: true,
    intercept: async (next, { commit }) => (await begin(next)).pipe(concatMap(commit), rollBack),
  },
  'switchMap()': {
    awaitsCommit: true,
    intercept: (next, { commit }) =>
      timer(0).pipe(
        switchMap(() => next.handle()),
        switchMap(commit),
      ),
  },
  'emits, and then commits': {
    awaitsCommit: true,
    intercept: (next, { inTransaction }) =>
      new Observable((subscriber) => {
        inTransaction(() => next.handle().forEach((value) => subscriber.next(value))).then(
          () => subscriber.complete(),
          (error) => subscriber.error(error),
        );
      }),
  },

  // This is the shape of @Transaction() in Vendure 3.8.
  'of(promise)': {
    awaitsCommit: true,
    emitsPromise: true,
    wrapsAny: true,
    intercept: (next, { inTransaction }) => of(inTransaction(lastOf(next))),
  },
  'of(lazy query)': {
    awaitsCommit: true,
    emitsPromise: true,
    wrapsAny: true,
    intercept: (next, { inTransaction }) => of(lazy(() => inTransaction(lastOf(next)))),
  },
  'map(async …)': {
    awaitsCommit: true,
    emitsPromise: true,
    intercept: async (next, { commit }) => (await begin(next)).pipe(map(commit), rollBack),
  },
  'map(lazy query)': {
    awaitsCommit: true,
    emitsPromise: true,
    intercept: (next, { commit }) => next.handle().pipe(map((value) => lazy(() => commit(value)))),
  },
  'map(async …) that completes later': {
    awaitsCommit: true,
    emitsPromise: true,
    intercept: (next, { commit }) =>
      next.handle().pipe(
        concatMap((value) => merge(of(value), from(nextTurn()).pipe(ignoreElements()))),
        map(commit),
      ),
  },
  'map(async …) that throws': {
    emitsPromise: true,
    intercept: (next) => next.handle().pipe(map(() => Promise.reject(new NotFoundException()))),
  },

  'tap(async …)': {
    wrapsAny: true,
    intercept: async (next, { commit }) =>
      (await begin(next)).pipe(
        rollBack,
        tap(() => void commit()),
      ),
  },
  'finalize(async …)': {
    wrapsAny: true,
    intercept: async (next, { commit }) => (await begin(next)).pipe(finalize(() => void commit())),
  },
  'AsyncLocalStorage.run()': {
    wrapsAny: true,
    intercept: (next) =>
      new Observable((subscriber) => appContext.run('tenant', () => next.handle().subscribe(subscriber))),
  },
  'map() and delay()': {
    intercept: async (next) =>
      (await begin(next)).pipe(
        map((value) => `<${String(value)}>`),
        delay(0),
      ),
  },
  'a second attempt after an error': {
    wrapsAny: true,
    intercept: (next) => next.handle().pipe(catchError(() => next.handle())),
  },
  'share()': {
    intercept(next) {
      const shared = next.handle().pipe(share());
      shared.subscribe({ error: () => undefined });
      return shared;
    },
  },
  'a cache hit': { skipsHandler: true, intercept: () => of('cached') },
  'responds itself': { needsHttp: true, intercept: (next, { respond }) => next.handle().pipe(map(respond)) },
  'commits when the response has finished': {
    needsHttp: true,
    intercept(next, { response, commit }) {
      response().once('finish', () => void commit());
      return next.handle();
    },
  },
});
