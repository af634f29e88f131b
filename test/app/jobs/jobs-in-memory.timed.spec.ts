import { describeJobs } from './support/describe-jobs.js';
import { modulesOn } from './support/fleet.js';

describeJobs('memory', () => modulesOn('memory:'));
