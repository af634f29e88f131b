import { afterEach, describe, expect, it } from '@jest/globals';
import { freePort } from '../../tools/redis-server/free-port.js';
import { eventually } from '../support/eventually.js';
import { isAlive } from '../support/is-alive.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { startSample, type SampleProcess } from '../support/sample-process.js';

describe('npm start', () => {
  let sample: SampleProcess;

  afterEach(() => sample.stop('SIGKILL'));

  it.each(['SIGTERM', 'SIGINT', 'SIGHUP'] as const)(
    'listens at PORT, refuses a port that is in use, and shuts down cleanly on %s during a sale',
    async (signal) => {
      const port = String(await freePort());
      const pids = await start({ PORT: port });
      expect(sample.url).toBe(`http://localhost:${port}`);
      // The output must be just this message, without a stack trace.
      await expect(startSample({ PORT: port })).rejects.toThrow(
        `The sample did not start:\nPort ${port}, which PORT names, is in use.\n`,
      );
      const sale = fetch(`${sample.url}/sales/locked`, { method: 'POST' }).catch(() => undefined);
      await eventually(async () => (await ledger()).sold > 0, HANG_TIMEOUT_MS);
      expect(await sample.stop(signal)).toBe(0);
      await sale;
      expect(pids.filter(isAlive)).toEqual([]);
      expect(sample.output()).not.toMatch(/error|unexpected/i);
    },
  );

  /** Starts the sample, and returns the process IDs of its shops and its Redis. */
  async function start(variables?: Record<string, string>): Promise<number[]> {
    sample = await startSample(variables);
    return [...sample.shopPids, await sample.redisPid()];
  }

  async function ledger(): Promise<{ sold: number }> {
    return (await (await fetch(`${sample.url}/inventory/1`)).json()) as { sold: number };
  }
});
