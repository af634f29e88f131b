import { describeFaults } from './support/describe-faults.js';

describeFaults('single', { tls: true, roundTripMs: 2, replicaRoundTripMs: 10 });
