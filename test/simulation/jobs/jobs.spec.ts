import { expect, it } from '@jest/globals';
import { Invariants } from './invariants.js';
import { JobWorld } from './job-world.js';
import { planOf } from './plan.js';

const WORLDS = 20;

it(`jobs break no promise in ${WORLDS} worlds`, async () => {
  for (let seed = 1; seed <= WORLDS; seed += 1) {
    const plan = planOf(seed);
    const violations = new Invariants(plan, await new JobWorld(plan).live()).check();
    expect({ seed, violations }).toEqual({ seed, violations: [] });
  }
});
