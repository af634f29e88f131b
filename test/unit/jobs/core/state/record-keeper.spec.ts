import { expect, it, jest } from '@jest/globals';
import { RecordKeeper } from '../../../../../lib/jobs/core/state/record-keeper.js';
import type { JobReporter } from '../../../../../lib/jobs/core/state/reporter.js';
import { StoredRecords } from '../../../../../lib/jobs/core/state/stored-records.js';
import { MemoryServer } from '../../../../../lib/locks/stores/memory/memory-server.js';
import { MemoryStore } from '../../../../../lib/locks/stores/memory/memory-store.js';
import { testEngine } from '../../../../support/test-engine.js';
import { afterRun, jobWith, T } from '../sample-records.js';

// On a quorum, a refused write may remain on a minority of servers, and reads pick the greatest version they find.
it("a holder's next write outranks its refused one", async () => {
  const { engine, clock } = testEngine();
  const store = new MemoryStore(new MemoryServer(clock)).records;
  const records = new StoredRecords(store, engine, clock);
  const reporter = {} as JobReporter;
  const keeper = new RecordKeeper({ records, reporter, clock, isAddedAgain: () => false });
  const job = jobWith();
  await using lock = await engine.acquire([job.name], job.lock);

  // Another replica writes the record first, without the lock.
  const running = afterRun(T, undefined);
  const stored = await records.tryReplace(job.name, running);
  const write = jest.spyOn(store, 'write');
  expect(await keeper.tryWrite(job, { record: running, reports: [] }, lock)).toBeUndefined();

  const succeeded = { ...afterRun(T, 'succeeded'), version: stored!.version };
  const accepted = await keeper.tryWrite(job, { record: succeeded, reports: [] }, lock);

  const [refused] = write.mock.calls[0]!;
  expect(accepted?.version).toBeGreaterThan(refused.version);
});
