import { describe } from '@jest/globals';
import { CronJob } from 'cron';
import { CronJob as CronJob3 } from 'cron3';
import { CronJob as CronJob5 } from 'cron5';
import { describeTicksOf } from './cron-nights.js';

describe('cron 3', () => describeTicksOf(CronJob3 as unknown as typeof CronJob, 'thorough'));

describe('cron 4', () => describeTicksOf(CronJob, 'thorough'));

describe('cron 5', () => describeTicksOf(CronJob5 as unknown as typeof CronJob, 'thorough'));
