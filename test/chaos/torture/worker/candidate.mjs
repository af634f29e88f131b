import { now } from '../../harness/clock.mjs';
import { Section } from '../../harness/workers/section.mjs';
import { reportWant } from '../../harness/workers/link.mjs';

/** After its leader function has thrown, a process waits this long before it tries to lead again. */
const RETRY_DELAY_MS = 1_000;
const FAILING_SHARE = 0.2;
/** Some leaders work until they are asked to finish. */
const ENDLESS_MS = 3_600_000;

const pickWork = (random) => (random.chance(0.3) ? ENDLESS_MS : random.between(50, 3_000));

/** Competes for leadership under `key` until the app shuts down. */
export async function runForLead({ locks, key, ttl, random, pulse, worker }) {
  let leads = 0;
  let calledAt = now();
  let reportWaitEnd = reportWant(worker, { keys: [key], at: calledAt });
  await locks.lead(key, { ttl }, async (lock) => {
    reportWaitEnd();
    leads += 1;
    const plan = { way: 'lead', options: { ttl, renew: true }, work: pickWork(random) };
    const section = new Section(`${worker}/${key}/${leads}`, lock, plan, pulse);
    await section.run(calledAt);
    section.reportEnd(undefined);
    const isFailing = random.chance(FAILING_SHARE);
    calledAt = now() + (isFailing ? RETRY_DELAY_MS : 0);
    reportWaitEnd = reportWant(worker, { keys: [key], at: calledAt });
    if (isFailing) throw new Error('The leader fails on purpose');
  });
  reportWaitEnd();
}
