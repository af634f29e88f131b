// Runs the calls of a scenario in a real app, and records what happens.
import { ServerResponse } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { INestApplication, Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockService } from 'nestjs-redis-lock';
import { RedisLockTestingModule } from 'nestjs-redis-lock/testing';
import { lastValueFrom, type Observable } from 'rxjs';
import { eventually } from '../../../support/eventually.js';
import { trace } from '../../../support/neighbours.js';
import { RootModule } from '../../../support/root-module.js';
import { requestWithoutServer } from '../../../support/serverless-request.js';
import { keyAt } from './layers.js';
import { isAsync, isIterated, isLock, usesArguments, type CallPlan, type Scenario } from './scenario.js';
import { defineSubject, type Subject, type Witness } from './subject.js';

/** Detects a lock that is never released. It is short, because shrinking a failure waits for it many times. */
const RELEASE_LIMIT_MS = 3_000;

/** What one run of the body has seen. */
export interface Run {
  readonly self: string;
  readonly args: readonly unknown[];
  /** The positions in the stack of the layers whose locks `locks.current(key)` finds. */
  readonly heldLayers: readonly number[];
  /** The key of `locks.current()`. */
  readonly innermostKey: string | undefined;
}

export interface CallRecord {
  readonly plan: CallPlan;
  readonly runs: Run[];
  outcome?: unknown;
  response?: ServerResponse;
}

/** Who has asked or begun: a call, or the rival that asked for one of its keys right after it. */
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
  readonly #types: Record<'locked' | 'twin', Type<Subject>>;
  #app!: INestApplication;
  #history = new History();
  /** Set while calls run together. */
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

    // A bare Proxy would break the classes of any package that has private members, so only the subject gets one.
    const wrapSubject = (each: any): unknown => (types.includes(each?.constructor) ? new Proxy(each, {}) : each);
    const instanceDecorator = instrument === 'tracer' ? trace : wrapSubject;
    const options = instrument === 'none' ? {} : { instrument: { instanceDecorator } };

    this.#app = await NestFactory.create(root, {
      logger: false,
      abortOnError: false,
      forceCloseConnections: true,
      ...options,
    });
    await (host === 'handler' ? this.#app.listen(0, '127.0.0.1') : this.#app.init());
    this.locks = this.#app.get(RedisLockService);
  }

  close(): Promise<void> {
    return this.#app.close();
  }

  /** Makes one call after the other, so each finds its keys free. */
  async playInTurns(version: 'locked' | 'twin'): Promise<History> {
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
    await this.#untilIdle();
    return this.#history;
  }

  // Events of the method

  onRequest(call: string, response: ServerResponse): void {
    this.#recordOf(call).response = response;
    this.#history.asked.push(call);
    // Nest reaches the lock through promises alone. So this is as early as the next message on a socket can be.
    this.#sendRival(call, nextTurn());
  }

  onRun(call: string, { self, args }: Pick<Run, 'self' | 'args'>): ReturnType<Witness['onRun']> {
    const { plan, runs } = this.#recordOf(call);
    const { stack } = this.scenario;
    if (runs.length === 0) this.#history.begun.push({ call, by: 'call' });

    runs.push({
      self,
      args: Array.from(args, (each) => (each instanceof ServerResponse ? 'the response' : each)),
      heldLayers: [...stack.keys()].filter((index) => this.locks.current(keyAt(stack, index, plan.id))),
      innermostKey: this.locks.current()?.key,
    });
    return plan.runs[runs.length - 1];
  }

  onWork(call: string): () => void {
    return this.#beginWork(call, this.#keysOf(call));
  }

  responseOf(call: string): ServerResponse {
    return this.#recordOf(call).response as ServerResponse;
  }

  // Callers

  #beginRound(): string[] {
    this.#history = new History();
    for (const [index, plan] of this.scenario.calls.entries()) {
      this.#history.calls.set(`call-${index}`, { plan, runs: [] });
    }
    return [...this.#history.calls.keys()];
  }

  async #call(version: 'locked' | 'twin', call: string): Promise<void> {
    const record = this.#recordOf(call);
    const { host } = this.scenario;
    const path = `/${version}/${record.plan.id}/${call}`;

    if (host === 'provider') {
      record.outcome = await this.#callProvider(version, call).catch((error: unknown) => ({ error: String(error) }));
    } else if (host === 'serverless handler') {
      record.outcome = await requestWithoutServer(this.#app, path);
    } else {
      const response = await fetch(`${await this.#app.getUrl()}${path}`);
      record.outcome = { status: response.status, text: await response.text() };
    }
  }

  async #callProvider(version: 'locked' | 'twin', call: string): Promise<unknown> {
    const hasAsyncDecorator = this.scenario.stack.some(isAsync);
    this.#history.asked.push(call);
    const result = this.#app.get(this.#types[version]).run({ id: this.#recordOf(call).plan.id }, call);

    const iterate = async (): Promise<unknown[]> => {
      const values: unknown[] = [];
      for await (const value of (hasAsyncDecorator ? await result : result) as AsyncIterable<unknown>)
        values.push(value);
      return values;
    };
    const subscribe = async (): Promise<unknown> =>
      lastValueFrom((hasAsyncDecorator ? await result : result) as Observable<unknown>);
    const isObserved = this.scenario.result === 'observable';
    const outcome = isIterated(this.scenario) ? iterate() : isObserved ? subscribe() : result;

    // Without an async decorator, the call has asked for its lock by now.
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

  /** The keys of a call, in the order in which it acquires them. A request acquires those of arguments last. */
  #keysOf(call: string): string[] {
    const { stack, host } = this.scenario;
    const locks = [...stack.entries()].filter(([, layer]) => isLock(layer));
    if (host !== 'provider') locks.sort(([, one], [, other]) => +usesArguments(one) - +usesArguments(other));
    return locks.map(([index]) => keyAt(stack, index, this.#recordOf(call).plan.id));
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
   * A run that has timed out continues after its response, and may be followed by one that waits for it.
   *
   * @throws if a lock is left.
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
