// Prints what an app can observe of the package. It uses only the public API, so it runs on each release since 0.4.0.
// `OWN_REDIS_URL` names a server that it may empty.
import { formatRecord } from '../record-format.js';
import { observeCost } from './cost.js';
import { AXES, observeDecorators } from './decorators.js';
import { observeJobRecords } from './job-records.js';
import { observeKeyFunctions } from './key-functions.js';
import { observeMessages } from './messages.js';
import { observeMetadata } from './metadata.js';
import { observeOrder } from './order.js';
import { observeQueue } from './queue.js';
import { observeShutdown } from './shutdown.js';
import { observeSmallApps } from './small-apps.js';
import { worldsOn } from './world.js';

const { OWN_REDIS_URL } = process.env;
if (OWN_REDIS_URL === undefined) throw new Error('OWN_REDIS_URL is not set. Run: npm run behaviour -- COMMIT');

const observations = [
  ...(await observeDecorators()),
  ...(await observeSmallApps()),
  ...(await observeKeyFunctions()),
  ...(await observeMetadata()),
  ...(await observeMessages()),
  ...(await observeOrder()),
  ...(await observeQueue(OWN_REDIS_URL)),
  ...(await observeShutdown()),
];

const newWorld = worldsOn(OWN_REDIS_URL);
observations.push(...(await observeJobRecords(newWorld)), ...(await observeCost(newWorld)));

process.stdout.write(formatRecord(AXES, observations), () => process.exit());
