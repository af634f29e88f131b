import { describe, expect, it } from '@jest/globals';
import { runBounded, type Ending } from '../support/run-bounded.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { WITH_TYPESCRIPT } from '../support/with-typescript.js';
import { MutantCompiler } from './mutations/mutant-compiler.js';
import { ROOT, searchFor } from './mutations/mutant.js';
import { SCRIPTS, type SimulatedMutation } from './mutations/mutation.js';
import { MUTATIONS } from './mutations/mutations.js';

const timeoutMs = HANG_TIMEOUT_MS;
const run = (program: string, ...options: string[]): Promise<Ending> =>
  runBounded([...WITH_TYPESCRIPT, `test/chaos/${program}`, ...options], { cwd: ROOT, timeoutMs });

const NO_DEADLINE = MUTATIONS.find(({ name }) => name === 'isHeld ignores the deadline') as SimulatedMutation;

describe('test:mutations', () => {
  const compiler = new MutantCompiler();

  it('rejects a replacement with a name that does not exist', () => {
    expect(compiler.errorsOf({ ...NO_DEADLINE, replace: 'this.renamed();' })).toEqual([
      expect.stringContaining("'renamed' does not exist"),
    ]);
  });

  it('rejects a replacement in Lua with a name that does not exist', () => {
    const inLua = MUTATIONS.find(({ file }) => file.startsWith(SCRIPTS))!;
    expect(compiler.errorsOf({ ...inLua, replace: 'not renamed' })).toEqual(["The script has no name 'renamed'."]);
  });

  it('counts a mistake only if the invariant that it names finds it', async () => {
    const search = { seeds: 5, timeoutMs };
    expect(await searchFor(NO_DEADLINE, search)).toMatchObject({ isFound: true });
    expect(await searchFor({ ...NO_DEADLINE, invariant: 'fairness' }, search)).toEqual({
      isFound: false,
      detail: expect.stringContaining('Other invariants were violated: notified in time'),
    });
  });

  it('fails with the valid names if --only matches nothing', async () => {
    const ending = await run('mutations/run-mutations.ts', '--only', 'no such name');
    expect(ending).toMatchObject({ code: 2, output: expect.stringContaining(NO_DEADLINE.name) });
  });
});

describe('test:simulate', () => {
  it.each([
    [['--weather', 'ful memory'], '\n  full memory\n'],
    [['--kind', 'quorom'], '\n  quorum\n'],
    [['--seeds', 'many'], '--seeds has to be a number'],
    [['--kind', 'quorum', '--weather', 'full memory', '--seeds', '2'], 'No world'],
  ])('fails if %j would simulate nothing', async (options, remedy) => {
    expect(await run('simulation/run.ts', ...options)).toMatchObject({
      code: 2,
      output: expect.stringContaining(remedy),
    });
  });

  it.each(['all', 'jobs'])('prints a stable and distinct digest for each world of kind %s', async (kind) => {
    // The lock world of seed 41 has a quorum.
    const digests = async (): Promise<string[]> =>
      (await run('simulation/run.ts', '--digest', '--kind', kind, '--from', '38', '--seeds', '6')).output.match(
        /(?<=^\d+ )[\da-f]{16}$/gmu,
      ) ?? [];
    const first = await digests();

    expect(new Set(first).size).toBe(6);
    expect(await digests()).toEqual(first);
  });
});
