import { describeJobs } from './support/describe-jobs.js';
import { modulesOn } from './support/fleet.js';

describeJobs('one server', () => modulesOn(process.env.TEST_REDIS_URL));
