import { expect, it } from '@jest/globals';
import { CallSite } from '../../../../lib/nest/service/call-site.js';
import { eventually } from '../../../support/eventually.js';

function acquire(): CallSite {
  return CallSite.sample(acquire);
}

/** test/app/service/dropped-locks.timed.spec.ts shows that the dropped-lock warning names the right function. */
it('recording a call site leaves the length of other stack traces as it was', async () => {
  const { stackTraceLimit } = Error;

  // At most one call site is recorded per millisecond.
  await eventually(() => acquire().location?.includes('call-site.spec.ts') === true);

  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});
