// This folder is a frozen copy of the jobs of version 0.3.0 (commit 770c85ab), so that the simulation can run them beside
// the present ones without the history of the repository. Do not refactor it, and do not mend its faults.
//
// The copy runs on the present engine. Only its imports differ from the original, and its runner has no `define()` and
// `runOnce()`. This file replaces what it needs from outside.
import type { JobEvent } from '../../../../../lib/jobs/core/reporter.js';

export const PREVIOUS_RUN_WAIT_MS = 500;

export interface EventPublisher {
  publish(type: 'job', event: JobEvent): void;
}

const ignore: (...parts: readonly unknown[]) => void = () => undefined;

export const lockLog = {
  jobCallSkipped: ignore,
  jobCatchesUp: ignore,
  jobFailed: ignore,
  jobFoundMissed: ignore,
  jobInterrupted: ignore,
  jobLeftToOthers: ignore,
  jobMissed: ignore,
  jobMissedAgain: ignore,
  jobRecordFailed: ignore,
  jobRepeats: ignore,
};
