import { expect, it } from '@jest/globals';
import { mutate } from './mutant.js';
import { MUTATIONS } from './mutations.js';

/** `npm run test:mutations` checks that the simulation finds the mistakes. It takes too long for each change. */
it.each(MUTATIONS)('mutation "$name" fits the present code', (mutation) => {
  expect(mutate(mutation)).toContain(mutation.replace);
});
