// Prints what an app can observe of the package. It uses only the public API, so it runs on each release since 0.4.0.
// `OWN_REDIS_URL` names a server that it may empty.
import { formatRecord } from '../record-format.js';
import { observeCost } from './cost.js';
import { AXES, observeDecorators } from './decorators.js';
import { observeSmallApps } from './small-apps.js';

const { OWN_REDIS_URL } = process.env;
if (OWN_REDIS_URL === undefined) throw new Error('OWN_REDIS_URL is not set. Run: npm run behaviour -- COMMIT');

const observations = [
  ...(await observeDecorators()),
  ...(await observeSmallApps()),
  ...(await observeCost(OWN_REDIS_URL)),
];
process.stdout.write(formatRecord(AXES, observations), () => process.exit());
