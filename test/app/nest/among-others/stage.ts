// Runs the calls of a scenario in a real app, and records what happens.
import { ServerResponse } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { INestApplication, Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockService, type Lock } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { lastValueFrom, type Observable } from 'rxjs';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { trace } from '../../../support/neighbours.js';
import { RootModule } from '../../../support/root-module.js';
import { requestWithoutServer } from '../../../support/serverless-request.js';
import { currentContext, runAsCall, runInContext, type CallContext } from './call-context.js';
import { keyAt, ORDERS } from './layers.js';
import {
  isAsync,
  isGuard,
  isIterated,
  isLock,
  positionsOf,
  stepsOf,
  type CallPlan,
  type Scenario,
} from './scenario.js';
import { defineSubject, type Subject, type Version, type Witness } from './subject.js';

/** Detects a lock that is never released. It is short, because shrinking a failure waits for it many times. */
const RELEASE_LIMIT_MS = 3_000;
/** How long calls may take while another key is held. A call that wrongly waits for that key exceeds this. */
const CALL_LIMIT_MS = 10_000;

/** What the method under test has seen in one of its runs. */
export interface Run {
  readonly self: string;
  readonly args: readonly unknown[];
  /** The async context in which the method was called. */
  readonly context: CallContext;
  /** The async context in which the work began. An Observable, an iterable or a lazy query begins after the call. */
  readonly contextOfWork: CallContext;
  /** The positions in the stack of the layers whose locks `locks.current(key)` finds. */
  readonly heldLayers: readonly number[];
  /** The key of `locks.current()`. */
  readonly innermostKey: string | undefined;
  /** The keys that the call still holds from failed runs, although this run does not need them. */
  readonly staleKeys: readonly string[];
}

export class CallRecord {
  readonly runs: Run[] = [];
  readonly locksOfFailedRuns: Lock[] = [];
  /** The positions of the interceptors that have run. */
  readonly interceptors: number[] = [];
  /** The async context of each run of a key function, with the position of its lock. */
  readonly keyContexts: (CallContext & { readonly index: number })[] = [];
  /** The body waits for this in each run. */
  pause?: () => Promise<void>;
  outcome?: unknown;
  response?: ServerResponse;

  /** @param refusedBy - the position of a guard that refuses this call. */
  constructor(
    readonly plan: CallPlan,
    readonly refusedBy?: number,
  ) {}
}

/** Records who began work under a lock: a call, or its rival, which requests the call's first key right after it. */
export interface Turn {
  readonly call: string;
  readonly by: 'call' | 'rival';
}

/** What has happened in one round of all calls. */
export class History {
  readonly calls = new Map<string, CallRecord>();
  readonly asked: string[] = [];
  readonly begun: Turn[] = [];
  readonly overlaps: string[] = [];
}

/** An app with the class of a scenario and its twin. */
export class Stage implements Witness {
  readonly timers = new Map<string, () => void>();
  locks!: RedisLockService;
  readonly #types: Record<Version, Type<Subject>>;
  #app!: INestApplication;
  #history = new History();
  /** The `withLock()` calls that compete with the scenario's calls for their keys. Only set during `playTogether()`. */
  #rivals: Promise<unknown>[] | undefined;
  readonly #working = new Set<{ readonly name: string; readonly keys: readonly string[] }>();

  constructor(private readonly scenario: Scenario) {
    this.#types = { locked: defineSubject(scenario, 'locked', this), twin: defineSubject(scenario, 'twin', this) };
  }

  async start(): Promise<void> {
    const { host, instrument } = this.scenario;
    const types = Object.values(this.#types);
    const members = host === 'provider' ? { providers: types } : { controllers: types };
    const root = { module: RootModule, imports: [RedisLockTestingModule.forRoot()], ...members };

    // A plain Proxy would break packages' classes with private members, so only the classes under test get one.
    const wrapSubject = (each: any): unknown => (types.includes(each?.constructor) ? new Proxy(each, {}) : each);
    const instanceDecorator = instrument === 'tracer' ? trace : wrapSubject;
    const options = instrument === 'none' ? {} : { instrument: { instanceDecorator } };

    this.#app = await NestFactory.create(root, {
      logger: false,
      abortOnError: false,
      forceCloseConnections: true,
      ...options,
    });
    this.#app.use(({ query }: { query: { call: string } }, _: unknown, next: () => void) =>
      runAsCall(query.call, next),
    );
    await (host === 'handler' ? this.#app.listen(0, '127.0.0.1') : this.#app.init());
    this.locks = this.#app.get(RedisLockService);
  }

  close(): Promise<void> {
    return this.#app.close();
  }

  /** Makes one call after the other, so each finds its keys free. */
  async playInTurns(version: Version): Promise<History> {
    for (const call of this.#beginRound()) {
      await this.#call(version, call);
      await this.#untilIdle();
    }
    return this.#history;
  }

  /** Makes all calls at once. Each is followed by a rival, which asks the service for the first key of that call. */
  async playTogether(): Promise<History> {
    const rivals: Promise<unknown>[] = [];
    this.#rivals = rivals;

    await Promise.all(this.#beginRound().map((call) => this.#call('locked', call)));
    await Promise.all(rivals);
    this.#rivals = undefined;
    await this.#untilIdle();
    return this.#history;
  }

  /** Pauses the first call in its body until all calls with other keys have ended. The remaining calls come last. */
  async playBesideHolder(): Promise<History> {
    const [holder = '', ...others] = this.#beginRound();
    const [paused, resumed] = [deferred(), deferred()];
    this.#recordOf(holder).pause = () => {
      paused.resolve();
      return resumed.promise;
    };
    const sharesKey = (call: string): boolean => this.#keysOf(call).some((key) => this.#keysOf(holder).includes(key));

    const held = this.#call('locked', holder);
    await Promise.race([paused.promise, held]);
    const independent = others.filter((call) => !sharesKey(call));
    const haveEndedBesideHolder = (): boolean =>
      independent.every((call) => this.#recordOf(call).outcome !== undefined);
    const callInTurns = async (calls: readonly string[]): Promise<void> => {
      for (const call of calls) await this.#call('locked', call);
    };
    await Promise.all([
      callInTurns(independent),
      eventually(haveEndedBesideHolder, CALL_LIMIT_MS).finally(resumed.resolve),
    ]);
    await held;

    await callInTurns(others.filter(sharesKey));
    await this.#untilIdle();
    return this.#history;
  }

  /** Makes one request for each guard, which only that guard refuses. */
  async playRefused(version: Version): Promise<History> {
    const plan = { id: 'a', note: 'usual', runs: [] };
    const records = positionsOf(this.scenario.stack, isGuard).map((index) => new CallRecord(plan, index));

    for (const call of this.#beginRound(records)) await this.#call(version, call);
    await this.#untilIdle();
    return this.#history;
  }

  // Events of the layers

  admits(index: number): boolean {
    return this.#recordOf(currentContext().call).refusedBy !== index;
  }

  onIntercept(index: number): void {
    this.#recordOf(currentContext().call).interceptors.push(index);
  }

  onKey(index: number): void {
    const context = currentContext();
    this.#recordOf(context.call).keyContexts.push({ ...context, index });
  }

  // Events of the method

  onRequest(call: string, response: ServerResponse): void {
    this.#recordOf(call).response = response;
    this.#history.asked.push(call);
    // Nest reaches the lock within microtasks. The rival asks in the next turn, as a socket's next message could.
    this.#sendRival(call, nextTurn());
  }

  async onRun(context: CallContext, self: string, args: readonly unknown[]): ReturnType<Witness['onRun']> {
    const { call, retriedBy } = context;
    const { plan, runs, locksOfFailedRuns, pause } = this.#recordOf(call);
    const { stack } = this.scenario;
    const keys = this.#keysOf(call, retriedBy);
    if (runs.length === 0) this.#history.begun.push({ call, by: 'call' });

    runs.push({
      self,
      args: Array.from(args, (each) => (each instanceof ServerResponse ? 'the response' : each)),
      context,
      contextOfWork: currentContext(),
      heldLayers: [...stack.keys()].filter((index) => this.locks.current(keyAt(stack, index, plan.id, retriedBy))),
      innermostKey: this.locks.current()?.key,
      staleKeys: locksOfFailedRuns.filter(({ isHeld, key }) => isHeld && !keys.includes(key)).map(({ key }) => key),
    });

    // A stalled run may overlap the next run and still use a failed run's lock, so that lock is not a stale one.
    const task = plan.runs[runs.length - 1];
    if (task === 'stalls') locksOfFailedRuns.length = 0;
    if (task === 'fails') locksOfFailedRuns.push(...keys.flatMap((key) => this.locks.current(key) ?? []));

    await pause?.();
    return task;
  }

  onWork({ call, retriedBy }: CallContext): () => void {
    return this.#beginWork(call, this.#keysOf(call, retriedBy));
  }

  responseOf(call: string): ServerResponse {
    return this.#recordOf(call).response as ServerResponse;
  }

  // Callers

  #beginRound(records = this.scenario.calls.map((plan) => new CallRecord(plan))): string[] {
    this.#history = new History();
    for (const [index, record] of records.entries()) this.#history.calls.set(`call-${index}`, record);
    return [...this.#history.calls.keys()];
  }

  async #call(version: Version, call: string): Promise<void> {
    const record = this.#recordOf(call);
    const { host } = this.scenario;
    const path = `/${version}/${record.plan.id}/${record.plan.note}?call=${call}`;

    if (host === 'provider') {
      const called = runAsCall(call, () => this.#callProvider(version, call));
      record.outcome = await called.catch((error: unknown) => ({ error: String(error) }));
    } else if (host === 'serverless handler') {
      record.outcome = await requestWithoutServer(this.#app, path);
    } else {
      const response = await fetch(`${await this.#app.getUrl()}${path}`);
      record.outcome = { status: response.status, text: await response.text() };
    }
  }

  async #callProvider(version: Version, call: string): Promise<unknown> {
    const hasAsyncDecorator = this.scenario.stack.some(isAsync);
    this.#history.asked.push(call);
    const { id, note } = this.#recordOf(call).plan;
    const result = this.#app.get(this.#types[version]).run(ORDERS[id], note);

    const iterate = async (): Promise<unknown[]> => {
      const values: unknown[] = [];
      for await (const value of (hasAsyncDecorator ? await result : result) as AsyncIterable<unknown>)
        values.push(value);
      return values;
    };
    const subscribe = async (): Promise<unknown> =>
      lastValueFrom((hasAsyncDecorator ? await result : result) as Observable<unknown>);
    const isObserved = this.scenario.result === 'observable';
    const consume = (): unknown => (isIterated(this.scenario) ? iterate() : isObserved ? subscribe() : result);
    const isConsumedElsewhere = this.scenario.consumedIn === 'another context';
    const outcome = isConsumedElsewhere ? runInContext({ setBy: 'the consumer' }, consume) : consume();

    // Without an async decorator, the call has already requested its lock, so the rival can follow at once.
    this.#sendRival(call, hasAsyncDecorator ? nextTurn() : undefined);
    return outcome;
  }

  #sendRival(call: string, after: Promise<void> | undefined): void {
    const [key = ''] = this.#keysOf(call);
    const work = async (): Promise<void> => {
      this.#history.begun.push({ call, by: 'rival' });
      const end = this.#beginWork(`the rival of ${call}`, [key]);
      await nextTurn();
      end();
    };
    const ask = (): Promise<void> => this.locks.withLock(key, work);
    this.#rivals?.push(after === undefined ? ask() : after.then(ask));
  }

  // Bookkeeping

  #recordOf(call: string): CallRecord {
    return this.#history.calls.get(call) as CallRecord;
  }

  /** The keys of a call, in the order in which it acquires them. */
  #keysOf(call: string, retriedBy: readonly number[] = []): string[] {
    const { stack } = this.scenario;
    const locks = stepsOf(this.scenario).filter(isLock);
    return locks.map((layer) => keyAt(stack, stack.indexOf(layer), this.#recordOf(call).plan.id, retriedBy));
  }

  #beginWork(name: string, keys: readonly string[]): () => void {
    for (const other of this.#working) {
      if (other.keys.some((key) => keys.includes(key))) this.#history.overlaps.push(`${name} beside ${other.name}`);
    }

    const work = { name, keys };
    this.#working.add(work);
    return () => void this.#working.delete(work);
  }

  /**
   * Waits until all work has ended. A run may continue after its timeout, and another run may be waiting for it.
   *
   * @throws if a lock is still held afterwards.
   */
  async #untilIdle(): Promise<void> {
    const hasNoLockLeft = async (): Promise<boolean> => {
      const keys: string[] = [];
      for await (const { key } of this.locks.list()) keys.push(key);
      if (keys.length > 0) throw new Error(`Still taken: ${keys.join(', ')}`);
      return true;
    };

    do await nextTurn();
    while (this.#working.size > 0);
    await eventually(hasNoLockLeft, RELEASE_LIMIT_MS);
  }
}
