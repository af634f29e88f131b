import { describeFaults } from './support/describe-faults.js';

describeFaults('sentinel', { tls: true, roundTripMs: 4 });
