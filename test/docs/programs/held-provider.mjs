// For `node --import`. The example of docs/getting-started.md sleeps for a second in place of a payment provider. This
// file reports that sleep to PROVIDER_URL, and extends it until the reply. So the test decides when a payment ends.
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';

const PAYMENT_MS = 1_000;
const sleep = timers.setTimeout;

timers.setTimeout = async (ms, ...rest) => {
  if (ms === PAYMENT_MS) await fetch(process.env.PROVIDER_URL);
  return sleep(ms, ...rest);
};
syncBuiltinESMExports();
