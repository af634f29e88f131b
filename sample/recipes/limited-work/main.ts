import { setTimeout as sleep } from 'node:timers/promises';
import { withReplicas } from '../with-replicas.js';
import { Statements } from './statements.js';

/** Two statements print quickly. The printer runs out of paper on the third. */
export async function show(redisUrl: string, say: (line: string) => void): Promise<void> {
  await withReplicas(1, { connection: redisUrl }, { providers: [Statements] }, async ([app]) => {
    const statements = app.get(Statements);
    const first = statements.print(['Ada', 'Bob', 'Cleo', 'Dan'], async (customer, signal) => {
      await sleep(customer === 'Cleo' ? 60_000 : 10, undefined, { signal });
      say(`printed: ${customer}`);
    });
    const second = statements.print(['Eve'], async (customer) => say(`printed: ${customer}`));
    const [left] = await Promise.all([first, second]);
    say(`left for another time: ${left.join(', ')}`);
  });
}
