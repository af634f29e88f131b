import { runBounded, type BoundedRun } from '../../support/run-bounded.js';
import { WITH_TYPESCRIPT } from '../../support/with-typescript.js';
import type { Invariant, Violation } from './watchers/watched.js';

export interface Finding extends Violation {
  readonly seed: number;
  readonly weather: string;
  /** The command that replays the world. */
  readonly replay: string;
}

/** What `run.ts --json` prints. */
export interface SimulationResult {
  readonly worlds: number;
  readonly granted: number;
  /** With `--invariant`, the other invariants that were violated. */
  readonly passedOver: readonly Invariant[];
  readonly finding?: Finding | undefined;
}

/** Runs `run.ts` with these options in another process. Rejects if it crashes or does not end in time. */
export async function simulate(options: readonly string[], run: BoundedRun): Promise<SimulationResult> {
  const { output, isTimedOut } = await runBounded(
    [...WITH_TYPESCRIPT, 'test/chaos/simulation/run.ts', '--json', ...options],
    run,
  );
  if (isTimedOut) throw new Error(`The simulation did not end within ${Math.round(run.timeoutMs / 1_000)} s.`);

  const result = /^\{"worlds":.*$/mu.exec(output)?.[0];
  if (result === undefined) throw new Error(`The simulation ended without a result:\n${output.slice(-2_000)}`);
  return JSON.parse(result) as SimulationResult;
}
