import type { JobRun, RedisLockService } from 'nestjs-redis-lock';

/** Writes a job record as if a replica had run the job. By default, that run succeeded an hour ago. */
export async function leaveJobRecord(
  locks: RedisLockService,
  name: string,
  { next, ...run }: Partial<JobRun> & { readonly next: number },
): Promise<void> {
  const { due = Date.now() - 3_600_000 } = run;
  const usual = { due, startedAt: due, endedAt: due + 1_500, attempt: 1, owner: 'worker-1:7:abc#1' };

  await locks.internals.jobs.records.tryReplace(name, {
    version: 1,
    watermark: due,
    next,
    run: { ...usual, state: 'succeeded', ...run },
  });
}
