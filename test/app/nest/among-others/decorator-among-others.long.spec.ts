// Puts `@WithLock()` among random neighbours, and compares the method with a twin that has no lock.
// `SEED=7 SCENARIOS=5000 npm run test:all -- among-others` tries more.
// A failure prints the smallest scenario that was found.
import { expect, it, jest } from '@jest/globals';
import { runInThisContext } from 'node:vm';
import * as fc from 'fast-check';
import { SEED } from '../../../support/seed.js';
import { TEST_LIMIT_MS } from '../../../support/timeouts.mjs';
import { keyAt } from './layers.js';
import {
  handlers,
  handlersWithBareWrappers,
  providers,
  retriedHandlers,
  is,
  isLock,
  positionsOf,
  stepsOf,
  WAITS,
  type Layer,
  type Scenario,
} from './scenario.js';
import { Stage, type History } from './stage.js';
import * as manual from './stated-limits.js';

const SCENARIOS = Number(process.env.SCENARIOS ?? 200);
jest.setTimeout(TEST_LIMIT_MS * Math.ceil(SCENARIOS / 1_000));

/** Jest gives a spec a copy of `process`, which gets no events. */
const realProcess = runInThisContext('process') as NodeJS.Process;

it.each([
  ['a handler', handlers, SCENARIOS],
  ['a handler that is retried', retriedHandlers, SCENARIOS / 2],
  ["a provider's method", providers, SCENARIOS],
])(`%s under @WithLock() behaves like its twin among other decorators (SEED=${SEED})`, async (_, scenarios, count) => {
  await forAll(scenarios, count, compareWithTwin);
});

it(`a handler keeps its lock and its guards among wrappers that copy no metadata (SEED=${SEED})`, async () => {
  await forAll(handlersWithBareWrappers, SCENARIOS / 2, compareAmongBareWrappers);
});

async function compareWithTwin(stage: Stage, scenario: Scenario): Promise<void> {
  const twin = await stage.playInTurns('twin');
  const rounds = [await stage.playInTurns('locked')];
  if (!manual.mayDeadlock(scenario)) rounds.push(await stage.playTogether());
  // These neighbours run one call at a time, whatever its keys.
  if (!scenario.stack.some(is('queues', 'reorders', 'locks'))) rounds.push(await stage.playBesideHolder());

  for (const round of rounds) {
    expect(seenIn(round, scenario)).toEqual(seenIn(twin, scenario));
    expect(round.overlaps).toEqual([]);
    if (!manual.makesKeyInIteration(scenario)) expectContextsOfKeys(round, twin);
    expectOwnLocks(round, scenario);
    expectOrder(round, scenario);
  }
  await expectGuards(stage, scenario);
}

async function compareAmongBareWrappers(stage: Stage, scenario: Scenario): Promise<void> {
  const twin = await stage.playInTurns('twin');
  const round = await stage.playTogether();

  // The locked method may run more interceptors than its unlocked twin, in which a wrapper can hide some from Nest.
  for (const [call, { outcome, interceptors, runs }] of twin.calls) {
    expect(round.calls.get(call)).toMatchObject({
      outcome,
      interceptors: expect.arrayContaining(interceptors),
      runs: runs.map(({ self, args }) => ({ self, args })),
    });
  }
  expect(round.overlaps).toEqual([]);
  expectOwnLocks(round, scenario);
  await expectGuards(stage, scenario);
}

type Check = (stage: Stage, scenario: Scenario) => Promise<void>;

async function forAll(scenarios: fc.Arbitrary<Scenario>, count: number, check: Check): Promise<void> {
  const property = fc.property(scenarios.filter(manual.isSupported), (scenario) => checkInApp(scenario, check));
  await fc.assert(property, { seed: SEED, numRuns: Math.ceil(count) });
}

async function checkInApp(scenario: Scenario, check: Check): Promise<void> {
  const unhandled: unknown[] = [];
  const onUnhandled = (reason: unknown): void => void unhandled.push(reason);
  const stage = new Stage(scenario);
  await stage.start();
  realProcess.on('unhandledRejection', onUnhandled);

  try {
    await check(stage, scenario);
    expect(unhandled).toEqual([]);
  } finally {
    realProcess.off('unhandledRejection', onUnhandled);
    await stage.close();
  }
}

/** `@WithLock()` must not change these: `this`, the arguments, the async context, neighbours' locks and the outcome. */
function seenIn({ calls }: History, scenario: Scenario): unknown {
  const isOfNeighbour = (index: number): boolean =>
    is('locks')(scenario.stack[index] ?? {}) && !manual.queueHidesLock(scenario, index);

  return Array.from(calls.values(), ({ runs, outcome }) => ({
    runs: runs.map(({ self, args, context, contextOfWork, heldLayers }) => ({
      self,
      args,
      context,
      contextOfWork: manual.startsQueryItself(scenario) ? contextOfWork.call : contextOfWork,
      held: heldLayers.filter(isOfNeighbour),
    })),
    outcome,
  }));
}

/** Checks that each key function runs in an async context that the unlocked twin has at the same layer. */
function expectContextsOfKeys({ calls }: History, twin: History): void {
  for (const [call, { keyContexts }] of calls) {
    expect(twin.calls.get(call)?.keyContexts).toEqual(expect.arrayContaining(keyContexts));
  }
}

/** Checks that the method sees each lock, and by default the lowest one, unless another layer locks inside that one. */
function expectOwnLocks({ calls }: History, scenario: Scenario): void {
  const { stack } = scenario;
  const visible = positionsOf(stack, (layer, index) => isLock(layer) && !manual.queueHidesLock(scenario, index));
  const lowest = stack.findLastIndex(isLock);
  const isInside = (layer: Layer, index: number): boolean => (layer.decorator ? index > lowest : index < lowest);
  const isInnermost = visible.includes(lowest) && !stack.filter(isInside).some(is('locks'));

  for (const { plan, runs } of calls.values()) {
    for (const { context, heldLayers, innermostKey, staleKeys } of runs) {
      expect(staleKeys).toEqual([]);
      expect(heldLayers).toEqual(expect.arrayContaining(visible));
      if (isInnermost) expect(innermostKey).toBe(keyAt(stack, lowest, plan.id, context.retriedBy));
    }
  }
}

/** Calls with the same keys begin in the order in which they asked, and each before its rival. */
function expectOrder({ calls, asked, begun }: History, scenario: Scenario): void {
  // Behind a queue that reorders, calls do not ask for the lock in the order in which they were made.
  const steps = stepsOf(scenario);
  if (steps.slice(0, steps.findIndex(isLock)).some(is('reorders'))) return;

  const callsThatBegan = begun.filter(({ by }) => by === 'call').map(({ call }) => call);
  for (const id of new Set(scenario.calls.map((plan) => plan.id))) {
    const hasId = (call: string): boolean => calls.get(call)?.plan.id === id;
    expect(callsThatBegan.filter(hasId)).toEqual(asked.filter(hasId));
  }

  // A neighbour may delay the call before it asks for the lock, so its rival may begin first.
  if (scenario.stack.some(is(...WAITS)) || manual.asksAgainToIterate(scenario)) return;
  for (const call of asked) expect(begun.find((turn) => turn.call === call)).toEqual({ call, by: 'call' });
}

/** A guard that refuses a request without `@WithLock()` also refuses it with the lock, before any key is made. */
async function expectGuards(stage: Stage, scenario: Scenario): Promise<void> {
  const twin = await stage.playRefused('twin');
  const locked = await stage.playRefused('locked');

  for (const [call, { refusedBy = NaN, outcome, runs, keyContexts }] of locked.calls) {
    const isRefusedInTwin = twin.calls.get(call)?.runs.length === 0;
    if (!isRefusedInTwin && manual.wrapperHidesLayer(scenario, refusedBy)) continue;

    expect({ outcome, runs, keyContexts }).toMatchObject({ outcome: { status: 403 }, runs: [], keyContexts: [] });
  }
}
