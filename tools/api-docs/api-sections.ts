import type { ENTRY_FILES } from './exports.js';

/** A section of docs/api.md. */
export interface ApiSection {
  readonly title: string;
  /** The part of the entry point after the name of the package. */
  readonly path: keyof typeof ENTRY_FILES;
  /** Where the manual explains these exports, as Markdown. */
  readonly guide: string;
  /** The exports in the order of the page, separated by white space. */
  readonly names: string;
}

export const API_INTRODUCTION = `# API reference

This page lists every export, with the text that your editor shows. Import them from \`nestjs-redis-lock\`, unless a section names another path.

* **Signatures show the plain option types,** in which times are milliseconds. Options also accept [durations](options.md#durations) such as \`'30s'\`, and a module's options accept [environment variables](options.md#environment-variables). To keep such options in a variable, use [an \`…Input\` type](#the-input-types).
* **\`LockBody<T>\`** is the function that runs under a lock: \`(lock: Lock) => T | PromiseLike<T>\`. \`JobBody<T>\` also gets the \`RunningJob\`, as its second argument.
* **Other types without an entry** come from Nest, ioredis or OpenTelemetry, or only help the compiler.
* **In the examples,** \`this.locks\` is an injected \`RedisLockService\`. Providers such as \`this.orders\` stand for your own code.`;

/** The types whose names end in `Input` share this entry, because they all differ from their base in the same way. */
export const INPUT_TYPES = {
  heading: 'The `…Input` types',
  text: `Each of these is the type without that suffix, widened to accept durations such as \`'30s'\` and strings from environment variables.

\`RedisLockModuleOptionsInput\` and \`RedisLockModuleAsyncOptionsInput\` accept any string as a time. Write \`RedisLockModuleOptionsInput<Duration>\` to have the compiler check the strings.

If one literal in the module options is invalid, the compiler reports the plain strings beside it too, so fix the literal first.`,
} as const;

/** The page leaves out the definitions of these types. They stand for objects of other packages, or help the compiler. */
export const OPAQUE_TYPES: ReadonlySet<string> = new Set([
  'RedisClient',
  'NodeRedisClient',
  'CronJobLike',
  'AddableCronJob',
  'ProviderOverrides',
  'WithLockDecorator',
  'WithLockDecoratorFor',
  'OnOneReplicaDecorator',
]);

/** Where in `docs` the options of these types are described. options.ts writes those sections. */
export const OPTION_PAGES: Readonly<Record<string, string>> = {
  RedisLockModuleOptions: 'options.md#the-module',
  RedisLockModuleExtras: 'options.md#the-module',
  LockOptions: 'options.md#a-lock',
  WithLockOptions: 'options.md#the-decorator',
  JobOptions: 'jobs-reference.md#options',
  RedisLockDashboardOptions: 'dashboard.md#options',
};

/** Each export belongs to one section. The page cannot be generated while one is missing. */
export const API_SECTIONS: readonly ApiSection[] = [
  {
    title: 'Module',
    path: '',
    guide: '[configuration](configuration.md)',
    names: `RedisLockModule RedisLockModuleOptions RedisLockModuleExtras LockQuantum RedisLockModuleAsyncOptions
      RedisLockOptionsFactory InjectRedisLock getRedisLockToken`,
  },
  {
    title: 'Decorator',
    path: '',
    guide: '[the decorator](decorator.md) and [keys](keys.md)',
    names: 'WithLock WithLockOptions CurrentLock LockKey LockKeyContext LockBusyContext lockKey WithLockInterceptor',
  },
  {
    title: 'Service',
    path: '',
    guide: '[the service](service.md)',
    names: 'RedisLockService LockOptions Lock ReleaseOutcome LeadOptions ListOptions LockInfo LockHolder',
  },
  {
    title: 'Scheduled jobs',
    path: '',
    guide: '[scheduled jobs](jobs.md)',
    names: `OnOneReplica CurrentRun RunningJob JobOptions OnOneReplicaOptions AddJobOptions RemoveJobOptions RunNowOptions RunOnceOptions
      RunOnceResult JobSkipReason JobRun CronJobLike AddableCronJob OnOneReplicaDecorator`,
  },
  {
    title: 'Errors',
    path: '',
    guide: '[errors](errors.md) for the `code` of each class, and for the response on each transport',
    names: `RedisLockError LockNotAcquiredError LockBackendError LockQueueFullError LockClosedError LockLostError
      LockLostReason LockKeyError LockReentryError LockNotHeldError RedisLockOptionsError RedisLockErrorCode`,
  },
  {
    title: 'Testing',
    path: '/testing',
    guide: '[testing](testing.md)',
    names: `RedisLockTestingModule RedisLockTestingModuleOptions LockTestControl LockTestServer useLocksInMemory
      LocksInMemoryOptions ProviderOverrides`,
  },
  {
    title: 'Dashboard',
    path: '/dashboard',
    guide: '[the dashboard](dashboard.md)',
    names: 'RedisLockDashboardModule RedisLockDashboardOptions',
  },
  {
    title: 'OpenTelemetry',
    path: '/opentelemetry',
    guide: '[monitoring](monitoring.md#opentelemetry)',
    names: 'RedisLockTelemetryModule RedisLockTelemetryOptions',
  },
  {
    title: 'Health check',
    path: '/terminus',
    guide: '[monitoring](monitoring.md#health)',
    names: 'RedisLockHealthIndicator RedisLockHealthOptions RedisLockHealth RedisLockHealthReason',
  },
  {
    title: 'Events',
    path: '',
    guide: '[monitoring](monitoring.md#events)',
    names: `LockEvent LockEventType LockChannels LockServiceMessage LockMessage LockAcquireMessage LockHeldMessage
      LockHandOver LockReleasedMessage LockLostMessage LockBusyMessage LockRefusedMessage LockRefusedReason
      LockSkippedMessage LockUnprotectedMessage LockJobMessage LockBackendMessage LockWakeUpsMessage`,
  },
  {
    title: 'Connections',
    path: '',
    guide: '[connecting to Redis](redis.md)',
    names: 'Connection RedisConnectionOptions ClusterConnection RedisClusterOptions RedisClient NodeRedisClient',
  },
  {
    title: 'Durations and strings',
    path: '',
    guide: '[durations](options.md#durations)',
    names: `Duration LockOptionsInput LeadOptionsInput ListOptionsInput WithLockOptionsInput OnOneReplicaOptionsInput
      RunOnceOptionsInput RedisLockModuleOptionsInput RedisLockModuleAsyncOptionsInput ConnectionInput`,
  },
  {
    title: 'Rarely needed',
    path: '',
    guide: '[the decorator](decorator.md) and [errors](errors.md#custom-responses)',
    names: 'RedisLockExceptionFilter WithLockDecorator WithLockDecoratorFor',
  },
];

export const namesOf = ({ names }: ApiSection): string[] => names.split(/\s+/u);

export const EXPORTED: ReadonlySet<string> = new Set(API_SECTIONS.flatMap(namesOf));

export const isInputType = (name: string): boolean => name.endsWith('Input');

/** Whether the properties of this type are options that an app passes. */
export const isOptionType = (name: string): boolean =>
  name.endsWith('Options') || ['LockQuantum', 'ClusterConnection'].includes(name);
