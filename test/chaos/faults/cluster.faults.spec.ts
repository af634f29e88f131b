import { describeFaults } from './support/describe-faults.js';

describeFaults('cluster', { tls: true, roundTripMs: 2 });
