import { ROOT } from '../simulation/mutant.js';
import { npmCommand } from '../../support/command-line.js';
import { runBounded } from '../../support/run-bounded.js';
import { count, timeUntil, type Plan } from './part.js';

const JEST = ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js'];

/** The quick specs that draw their cases from `SEED`. The simulation has a stage of its own. */
const SPECS = [
  'cron-4',
  'cron-schedule',
  'key-collisions',
  'key-tag',
  'majorities',
  'simulated-redis',
  'single-timer-clock',
];

/** Runs the random specs with the seed of this run. Everywhere else, their seed is fixed. */
export async function runSpecs(plan: Plan): Promise<void> {
  const part = plan.addPart('random specs', ['tests']);
  const env = { SEED: String(plan.seed) };
  const { code, output } = await runBounded([...JEST, ...SPECS], {
    cwd: ROOT,
    timeoutMs: timeUntil(plan.deadline),
    env,
  });

  count(part, 'tests', Number(/(\d+) tests passed/u.exec(output)?.[1] ?? 0));
  if (code === 0) return;

  console.log(output);
  part.problems.push({
    what: 'A spec failed, or did not end in time.',
    replay: `SEED=${plan.seed} ${npmCommand('test', SPECS)}`,
  });
}
