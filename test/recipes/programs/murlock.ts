import { createRequire } from 'node:module';

/** murlock is installed in the folder of its recipe. */
const require = createRequire(new URL('../../../sample/recipes/from-other-decorators/', import.meta.url));

export const { MurLock, MurLockModule } = require('murlock') as typeof import('murlock');
