import { describeJobs } from './support/describe-jobs.js';
import { testingModules } from './support/fleet.js';

describeJobs('the testing module', testingModules);
