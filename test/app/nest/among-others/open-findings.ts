// Scenarios that break a property, although the manual states no limit for them. The random tests leave them out, and
// the spec expects each example to fail. Delete a finding when it is fixed, or move it to stated-limits.ts.
import { isAbove, isLock, type Scenario } from './scenario.js';

interface Finding {
  readonly title: string;
  readonly appliesTo: (scenario: Scenario) => boolean;
  readonly example: Scenario;
}

export const OPEN_FINDINGS: readonly Finding[] = [
  {
    title: 'a decorator below the lock times out, and the body continues without the lock',
    appliesTo: ({ stack, calls }) =>
      calls.some(({ runs }) => runs.includes('stalls')) &&
      isAbove(stack, isLock, ({ decorator }) => decorator === 'times out'),
    example: {
      host: 'serverless handler',
      stack: [{ lock: 'constant' }, { decorator: 'times out' }],
      result: 'async',
      consumedIn: 'the context of the call',
      parameters: 2,
      heritage: 'own',
      instrument: 'none',
      hasPrivateMember: false,
      calls: [{ id: 'a', note: 'usual', runs: ['stalls'] }],
    },
  },
];
