import { createRequire } from 'node:module';
import { it } from '@jest/globals';
import { CronJob } from 'cron';
import { describeTicksOf, Replica } from './cron-nights.js';

describeTicksOf(CronJob, 'quick');

// In cron 4.4, an empty `timeZone` means UTC. The test changes the default zone, because the machine's may be UTC too.
it("an empty timeZone is not taken for the machine's zone", () => {
  const { Settings } = createRequire(createRequire(import.meta.url).resolve('cron'))('luxon') as {
    Settings: { defaultZone: string };
  };
  const now = Date.parse('2027-01-15T12:00Z');
  Settings.defaultZone = 'Asia/Tokyo';
  try {
    const replica = new Replica(CronJob, '0 4 * * *', { timeZone: '' });
    replica.run(now, now + 1);
    replica.expectEachFiringDueAtOnce();
  } finally {
    Settings.defaultZone = 'system';
  }
});
