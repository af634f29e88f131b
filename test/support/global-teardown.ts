import { existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';

export default async function globalTeardown(): Promise<void> {
  await Promise.all((globalThis.sharedRedis ?? []).map((server) => server.stop('SIGKILL')));
  reportLeakSearch(process.env.TEST_LEAK_COUNTS ?? '');
  failIfSpecsWereLeftOut();
}

/** A run that had to leave out specs must not pass. An exception would bury the remedy under a stack trace. */
function failIfSpecsWereLeftOut(): void {
  const { problem, specsLeftOut = 0 } = globalThis.missingRedis ?? {};
  if (specsLeftOut === 0) return;

  const specs = specsLeftOut === 1 ? '1 spec needs' : `${specsLeftOut} specs need`;
  process.stderr.write(`\nFAILED: ${specs} a Redis server and did not run.\n${problem}\n\n`);
  process.once('exit', () => {
    process.exitCode = 1;
  });
}

/** Prints how much watch-leaks.ts has searched. Each leak has already failed its test. */
function reportLeakSearch(file: string): void {
  const totals: Record<string, number> = {};
  for (const line of existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []) {
    for (const [channel, count] of Object.entries(JSON.parse(line) as Record<string, number>))
      totals[channel] = (totals[channel] ?? 0) + count;
  }
  const sum = Object.entries(totals).map(([channel, count]) => `${count} ${channel}`);
  process.stdout.write(`\nSearched for keys, tokens and passwords: ${sum.join(', ') || 'nothing'}.\n`);
  rmSync(dirname(file), { recursive: true, force: true });
}
