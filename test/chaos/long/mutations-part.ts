import { availableParallelism } from 'node:os';
import { MutantCompiler } from '../simulation/mutant-compiler.js';
import { searchFor } from '../simulation/mutant.js';
import { MUTATIONS } from '../simulation/mutations.js';
import { npmCommand } from '../../support/command-line.js';
import { count, timeUntil, type Plan } from './part.js';

/** No search begins after this share of the whole run has been spent on mutations. */
const SHARE = 0.1;
const SEARCH_TIMEOUT_MS = 240_000;

/** Searches for as many mutations as fit into their share of the time. The seed decides which one is first. */
export async function runMutations(plan: Plan): Promise<void> {
  const noun = `found (${MUTATIONS.length} mutations take turns)`;
  const part = plan.addPart('mutations', [noun]);
  const first = plan.seed % MUTATIONS.length;
  const queue = [...MUTATIONS.slice(first), ...MUTATIONS.slice(0, first)];
  const compiler = new MutantCompiler();
  const endsAt = Math.min(performance.now() + SHARE * plan.totalMs, plan.deadline);

  const work = async (): Promise<void> => {
    for (let mutation = queue.shift(); mutation !== undefined && timeUntil(endsAt) > 0; mutation = queue.shift()) {
      const errors = compiler.errorsOf(mutation);
      const { isFound, detail } =
        errors.length > 0
          ? { isFound: false, detail: `The mutant does not compile: ${errors.join(' ')}` }
          : await searchFor(mutation, { timeoutMs: Math.min(SEARCH_TIMEOUT_MS, timeUntil(plan.deadline)) });

      plan.log(`mutation "${mutation.name}": ${isFound ? 'found by' : 'FAILED:'} ${detail}`);
      if (isFound) {
        count(part, noun, 1);
      } else {
        const replay = npmCommand('test:mutations', ['--only', mutation.name]);
        part.problems.push({ what: `${mutation.name}: ${detail}`, replay });
      }
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}
