import { expect, it, jest } from '@jest/globals';
import { Refusal } from '../../../../../lib/locks/stores/connection/refusals.js';
import { RefusalWatch } from '../../../../../lib/locks/stores/redis/refusal-watch.js';
import { cleanUp } from '../../../../support/clean-up.js';

it('reports the end of a refusal only when all masters grant locks again', async () => {
  const refusal = new Refusal('OOM', { transient: true, applied: 'no' });
  const full = new Set(['a', 'b']);
  const onRefusal = jest.fn();
  const watch = new RefusalWatch({
    listener: { onRefusal },
    addressOf: (key) => key,
    sendTrial: (key) => (full.has(key) ? Promise.reject(refusal) : Promise.resolve()),
    checkQuarantine: () => Promise.resolve(),
  });
  cleanUp(() => watch.stop());
  for (const key of full) watch.noteFailure(key, refusal);

  full.delete('a');
  await watch.retry();
  expect(onRefusal).not.toHaveBeenCalledWith(undefined);

  full.delete('b');
  await watch.retry();
  expect(onRefusal).toHaveBeenLastCalledWith(undefined);
});
