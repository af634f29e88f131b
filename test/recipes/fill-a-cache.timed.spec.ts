import { expect, it } from '@jest/globals';
import { eventually } from '../support/eventually.js';
import { startContext } from '../support/nest-context.js';
import { runProgram } from '../support/run-program.js';
import { uniqueKey } from '../support/unique-key.js';

const url = process.env.TEST_REDIS_URL ?? '';

it('if the process that computes a report is killed, one waiting process computes it for all callers', async () => {
  const keyPrefix = `${uniqueKey('cache')}:`;
  const start = (env = {}) =>
    runProgram('recipes/programs/report-reader.ts', { REDIS_URL: url, KEY_PREFIX: keyPrefix, ...env });
  const killed = start({ HANGS: 'yes' });
  await killed.printed(/computes/);
  const others = [start(), start()];
  const { locks } = await startContext({ lock: { connection: url, keyPrefix } });
  await eventually(async () => (await locks.inspect('report:May'))?.waitingProcesses === 2);
  expect(others.map((program) => program.output())).toEqual(['asks\n', 'asks\n']);
  killed.kill('SIGKILL');
  await Promise.all(others.map(({ exited }) => exited));
  const outputs = others.map((program) => program.output());
  for (const output of outputs) expect(output).toContain(`has ${Array(5).fill('report').join(', ')}`);
  expect(outputs.join('').match(/computes/gu)).toHaveLength(1);
});
