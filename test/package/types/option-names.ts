// Checks at compile time that the package lists every valid option. An unlisted one would cause a false warning.
import type * as Six from 'ioredis';
import type * as Five from 'ioredis5';
import type { RedisLockModuleAsyncOptions } from 'nestjs-redis-lock';
import type {
  CLUSTER_OPTIONS,
  SENTINEL_OPTIONS,
  SERVER_OPTIONS,
} from '../../../lib/options/connection/option-names.js';
import type { ASYNC_OPTIONS } from '../../../lib/options/ignored-options.js';
import type { ServerOptions } from '../../../lib/stores/connection/endpoint.js';

type Missing<Name, List extends readonly string[]> = Exclude<Name, List[number]>;
type AssertNone<Name extends never> = Name;

/** If a list lacks an option, `npm run typecheck` names that option here. */
export type CompleteLists = [
  AssertNone<Missing<keyof Five.RedisOptions | keyof Six.RedisOptions | keyof ServerOptions, typeof SERVER_OPTIONS>>,
  AssertNone<Missing<keyof Five.ClusterOptions | keyof Six.ClusterOptions, typeof CLUSTER_OPTIONS>>,
  AssertNone<Missing<keyof Five.SentinelAddress | keyof Six.SentinelAddress, typeof SENTINEL_OPTIONS>>,
  AssertNone<Missing<keyof RedisLockModuleAsyncOptions, typeof ASYNC_OPTIONS>>,
];
