// Checks at compile time that the package lists every option of `forRootAsync()`. An unlisted one would cause a
// false warning.
import type { RedisLockModuleAsyncOptions } from 'nestjs-redis-lock';
import type { ASYNC_OPTIONS } from '../../../lib/locks/options/ignored-options.js';

type Missing<Name, List extends readonly string[]> = Exclude<Name, List[number]>;
type AssertNone<Name extends never> = Name;

/** If the list lacks an option, `npm run typecheck` names that option here. */
export type CompleteList = AssertNone<Missing<keyof RedisLockModuleAsyncOptions, typeof ASYNC_OPTIONS>>;
