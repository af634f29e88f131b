// Puts `@WithLock()` among random neighbours, and compares the method with a twin that has no lock.
// `SEED=7 SCENARIOS=5000 npm test -- among-others` tries more. A failure prints the smallest scenario that was found.
import { expect, it } from '@jest/globals';
import { runInThisContext } from 'node:vm';
import fc from 'fast-check';
import { SEED } from '../../../support/seed.js';
import { keyAt } from './layers.js';
import { handlers, is, isLock, providers, type Layer, type Scenario } from './scenario.js';
import { Stage, type History } from './stage.js';
import * as manual from './stated-limits.js';

const SCENARIOS = Number(process.env.SCENARIOS ?? 200);

/** Jest gives a spec a copy of `process`, which gets no events. */
const realProcess = runInThisContext('process') as NodeJS.Process;

it.each([
  ['a handler', handlers],
  ["a provider's method", providers],
])(`%s under @WithLock() is right among other decorators (SEED=${SEED})`, async (_, scenarios) => {
  await fc.assert(fc.asyncProperty(scenarios.filter(manual.isSupported), check), { seed: SEED, numRuns: SCENARIOS });
});

async function check(scenario: Scenario): Promise<void> {
  const unhandled: unknown[] = [];
  const onUnhandled = (reason: unknown): void => void unhandled.push(reason);
  const stage = new Stage(scenario);
  await stage.start();
  realProcess.on('unhandledRejection', onUnhandled);

  try {
    const expected = await stage.playInTurns('twin');
    const rounds = [await stage.playInTurns('locked')];
    if (!manual.mayDeadlock(scenario)) rounds.push(await stage.playTogether());

    for (const round of rounds) {
      expect(seenIn(round, scenario)).toEqual(seenIn(expected, scenario));
      expect(round.overlaps).toEqual([]);
      expectOwnLocks(round, scenario);
      expectOrder(round, scenario);
    }
    expect(unhandled).toEqual([]);
  } finally {
    realProcess.off('unhandledRejection', onUnhandled);
    await stage.close();
  }
}

/** What must not depend on `@WithLock()`: `this`, the arguments, the locks of neighbours, and the outcome. */
function seenIn({ calls }: History, scenario: Scenario): unknown {
  const isOfNeighbour = (index: number): boolean =>
    is('locks')(scenario.stack[index] ?? {}) && !manual.queueHidesLock(scenario, index);

  return Array.from(calls.values(), ({ runs, outcome }) => ({
    runs: runs.map(({ self, args, heldLayers }) => ({ self, args, held: heldLayers.filter(isOfNeighbour) })),
    outcome,
  }));
}

/** The body finds the lock of each `@WithLock()`. The lowest is the innermost, unless a neighbour locks inside it. */
function expectOwnLocks({ calls }: History, scenario: Scenario): void {
  const { stack } = scenario;
  const visible = [...stack.keys()].filter(
    (index) => isLock(stack[index] ?? {}) && !manual.queueHidesLock(scenario, index),
  );
  const lowest = stack.findLastIndex(isLock);
  const isInside = (layer: Layer, index: number): boolean => (layer.decorator ? index > lowest : index < lowest);
  const isInnermost = visible.includes(lowest) && !stack.filter(isInside).some(is('locks'));

  for (const { plan, runs } of calls.values()) {
    for (const { heldLayers, innermostKey } of runs) {
      expect(heldLayers).toEqual(expect.arrayContaining(visible));
      if (isInnermost) expect(innermostKey).toBe(keyAt(stack, lowest, plan.id));
    }
  }
}

/** Calls with the same keys begin in the order in which they asked, and each before its rival. */
function expectOrder({ calls, asked, begun }: History, scenario: Scenario): void {
  const callsThatBegan = begun.filter(({ by }) => by === 'call').map(({ call }) => call);
  for (const id of new Set(scenario.calls.map((plan) => plan.id))) {
    const hasId = (call: string): boolean => calls.get(call)?.plan.id === id;
    expect(callsThatBegan.filter(hasId)).toEqual(asked.filter(hasId));
  }

  // A neighbour that makes the call wait may do so before the call has asked.
  if (scenario.stack.some(is('queues', 'locks')) || manual.asksAgainToIterate(scenario)) return;
  for (const call of asked) expect(begun.find((turn) => turn.call === call)).toEqual({ call, by: 'call' });
}
