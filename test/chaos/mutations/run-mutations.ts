import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { readNumber, rejectOptions } from '../../support/command-line.js';
import { exitOnSignals } from '../../support/run-bounded.js';
import { MutantCompiler } from './mutant-compiler.js';
import { searchFor } from './mutant.js';
import type { Mutation } from './mutation.js';
import { MUTATIONS } from './mutations.js';

/** How long the search for one mistake may take on a busy machine. */
const SEARCH_TIMEOUT_MS = 600_000;

/**
 * Applies each mutation to a copy of `lib`, and lets the simulation or a spec search for it. Exits with code 1 if a
 * mutant does not compile, or if the invariant or spec that its mutation names does not find it.
 */
const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    from: { type: 'string' },
    /** Only mutations whose name contains this text. */
    only: { type: 'string', default: '' },
    /** Only checks that the mutants compile. */
    compile: { type: 'boolean', default: false },
  },
});
const search = {
  timeoutMs: SEARCH_TIMEOUT_MS,
  seeds: values.seeds === undefined ? undefined : readNumber('seeds', values.seeds, 1),
  from: values.from === undefined ? undefined : readNumber('from', values.from),
};
const chosen = MUTATIONS.filter(({ name }) => name.includes(values.only));
if (chosen.length === 0) {
  const names = MUTATIONS.map(({ name }) => name);
  rejectOptions(`No mutation has "${values.only}" in its name. The mutations are:`, names);
}

let failed = 0;
function fail({ name }: Mutation, reason: string): void {
  failed += 1;
  console.log(`! ${name}\n    ${reason}`);
}

const compiler = new MutantCompiler();
const queue: Mutation[] = [];
for (const mutation of chosen) {
  const errors = compiler.errorsOf(mutation);
  if (errors.length === 0) queue.push(mutation);
  else fail(mutation, `The mutant does not compile: ${errors.join(' ')}`);
}

async function work(): Promise<void> {
  for (let mutation = queue.shift(); mutation !== undefined; mutation = queue.shift()) {
    const { isFound, detail } = await searchFor(mutation, search);
    if (isFound) console.log(`  ${mutation.name.padEnd(86)} ${detail}`);
    else fail(mutation, detail);
  }
}

exitOnSignals();
if (!values.compile) await Promise.all(Array.from({ length: availableParallelism() }, work));
console.log(`${chosen.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
