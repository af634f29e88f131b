import { beforeAll } from '@jest/globals';
import { STARTS } from '../../chaos/harness/servers/start-topology.js';
import type { Topology } from '../../chaos/harness/servers/topology.js';
import { describeJobs } from './support/describe-jobs.js';
import { modulesOn } from './support/fleet.js';

let servers: Topology;

beforeAll(async () => {
  servers = await STARTS.quorum();
});

describeJobs('a quorum', () => modulesOn(servers.connection), { isQuorum: true });
