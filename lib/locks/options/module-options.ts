import * as constants from '../../api/constants.js';
import { hasControlCharacters, printValue } from '../../api/errors/print-value.js';
import { withCallContext } from '../../api/errors/redis-lock-options.error.js';
import type { LockOptions } from '../../api/interfaces/lock-options.interface.js';
import type {
  LockQuantum,
  RedisLockModuleOptions,
  RedisLockModuleOptionsInput,
} from '../../api/interfaces/module-options.interface.js';
import type { QuantumOptions } from '../engine/lease/lease.interface.js';
import type { AcquireOptions } from '../engine/lock-engine.js';
import type { Endpoint } from '../stores/connection/endpoint.js';
import { assertNoClientSettings, endpointOf } from './connection/connection-option.js';
import { assertSizes } from './connection/size-limits.js';
import { CALL_OPTION_RULES, DEFAULT_OPTIONS, mergeOptions } from './lock-options.js';
import * as rules from './option-rules.js';

/** The module's options, checked and with all defaults. */
export interface ResolvedOptions {
  readonly endpoint: Endpoint;
  readonly keyPrefix: string;
  readonly defaults: AcquireOptions;
  readonly shutdownGrace: number;
  readonly catchUpDelay: number;
  readonly maxWaiters: number;
  /** Milliseconds; `undefined` if the option was not passed. */
  readonly commandTimeout: number | undefined;
  readonly minReplicas: number;
  readonly quantum: QuantumOptions;
}

export const nameRule = rules.rule(
  (value) => typeof value === 'string' && value !== '',
  'pass a non-empty string, or leave it out',
);

/** Accepts any value, for the options that have parts. Those are checked separately. */
const checkedLater: rules.OptionRule = () => undefined;

const MODULE_OPTION_RULES: rules.RulesFor<RedisLockModuleOptions> = {
  connection: checkedLater,
  name: nameRule,
  keyPrefix: keyPrefixRule,
  defaults: checkedLater,
  quantum: checkedLater,
  shutdownGrace: rules.milliseconds(0),
  catchUpDelay: rules.orInfinity(rules.milliseconds(0)),
  commandTimeout: rules.milliseconds(constants.MIN_COMMAND_TIMEOUT_MS),
  minReplicas: rules.integer(0),
  exceptionFilter: rules.flag,
  maxWaiters: rules.orInfinity(rules.integer(0)),
};

export const MODULE_OPTIONS = Object.keys(MODULE_OPTION_RULES);

const QUANTUM_RULES: rules.RulesFor<LockQuantum> = {
  handOvers: rules.integer(0, constants.MAX_HANDOVERS),
  ms: rules.milliseconds(0),
};

const onlyForOneCall = rules.misplaced('pass it to each call that needs it');
const onlyForSomeLocks = rules.misplaced(
  'pass it to calls and decorators, because as a default it would let several callers hold every lock',
);

const NEVER_DEFAULTS: Partial<rules.RulesFor<LockOptions>> = {
  signal: onlyForOneCall,
  ticket: onlyForOneCall,
  transaction: onlyForOneCall,
  permits: onlyForSomeLocks,
  shared: onlyForSomeLocks,
};

const DEFAULTS_RULES: rules.RulesFor<LockOptions> = { ...CALL_OPTION_RULES, ...NEVER_DEFAULTS };

/** Whether the option `defaults` accepts an option with this name. */
export function canBeDefault(name: string): boolean {
  return Object.hasOwn(CALL_OPTION_RULES, name) && !Object.hasOwn(NEVER_DEFAULTS, name);
}

/**
 * Checks the module's options, and adds the defaults.
 *
 * @param name - the name of the service.
 * @param callSite - what the options were passed to, for errors.
 * @throws {RedisLockOptionsError} when an option is unknown or out of range.
 */
export function resolveOptions(
  given: RedisLockModuleOptionsInput,
  name?: string,
  callSite = 'the lock module',
): ResolvedOptions {
  assertSizes({ name });
  assertNoClientSettings(unknownOptionsOf(given));
  const options = withCallContext(callSite, readModuleOptions, given);
  if (options.name !== undefined && options.name !== name) {
    const remedy = 'it is part of the injection token, so pass it to forRootAsync() itself, next to the factory';
    throw rules.wrongOption('name', printValue(options.name), remedy);
  }

  const { minReplicas = 0 } = options;
  const endpoint = endpointOf(options);
  if (minReplicas > 0) checkReplicas(minReplicas, endpoint);

  return Object.freeze({
    endpoint,
    keyPrefix: options.keyPrefix ?? constants.DEFAULT_KEY_PREFIX,
    defaults: Object.freeze(mergeOptions(DEFAULT_OPTIONS, options.defaults ?? ({} satisfies LockOptions))),
    shutdownGrace: options.shutdownGrace ?? constants.DEFAULT_SHUTDOWN_GRACE_MS,
    catchUpDelay: options.catchUpDelay ?? constants.DEFAULT_CATCH_UP_DELAY_MS,
    maxWaiters: options.maxWaiters ?? Infinity,
    commandTimeout: options.commandTimeout,
    minReplicas,
    quantum: Object.freeze({
      handOvers: options.quantum?.handOvers ?? constants.QUANTUM_HANDOVERS,
      ms: options.quantum?.ms ?? constants.QUANTUM_MS,
    }),
  });
}

/** Copies the module's options without checking them. A spread would miss inherited ones, and so would Nest. */
export function copyModuleOptions<Options extends object>(given: Options): Options {
  return rules.withInherited(given, { ...MODULE_OPTION_RULES, isGlobal: undefined });
}

/** Like `copyModuleOptions()`, for the option `defaults`. */
export function copyDefaults<Defaults extends object>(given?: Defaults | null): Defaults | null | undefined {
  return typeof given === 'object' && given !== null ? rules.withInherited(given, DEFAULTS_RULES) : given;
}

/** A factory may return anything, even `undefined`. `readModuleOptions()` reports that. */
function unknownOptionsOf(given: unknown): readonly string[] {
  if (typeof given !== 'object' || given === null) return [];

  const isUnknown = (name: string): boolean => !Object.hasOwn(MODULE_OPTION_RULES, name);
  return Object.keys(given).filter((name) => isUnknown(name) && Reflect.get(given, name) !== undefined);
}

function readModuleOptions(given: RedisLockModuleOptionsInput): RedisLockModuleOptions {
  rules.assertObject(given, MODULE_OPTION_RULES, '');
  const copy = rules.withInherited(given, MODULE_OPTION_RULES);
  assertSizes(copy);

  const options = rules.readOptions<RedisLockModuleOptions>(copy, MODULE_OPTION_RULES);
  const { defaults = {}, quantum = {} } = options;
  return {
    ...options,
    defaults: rules.readOptions(defaults, DEFAULTS_RULES, 'defaults.'),
    quantum: rules.readOptions(quantum, QUANTUM_RULES, 'quantum.'),
  };
}

/** Why `minReplicas` does not work without a single master, and what to do instead. */
const MIN_REPLICAS_REMEDIES = {
  cluster:
    'it only works with one master, not with a Cluster; ' +
    'leave it out, and set min-replicas-to-write on the servers. ' +
    'First give each master more replicas than that, or one failed replica stops all its writes. ' +
    'See docs/high-availability.md#lose-fewer-locks-in-a-failover',
  quorum:
    'it only works with one master, not with a quorum; ' +
    'leave it out, because a quorum already keeps each lock on a majority of its servers',
  memory: "locks in memory have no replicas; leave it out, or pass 0, if the connection is 'memory:'",
};

function checkReplicas(minReplicas: number, endpoint: Endpoint): void {
  if (endpoint.kind === 'server') return;

  throw rules.wrongOption('minReplicas', printValue(minReplicas), MIN_REPLICAS_REMEDIES[endpoint.kind]);
}

function keyPrefixRule(value: unknown): string | undefined {
  if (typeof value !== 'string') return "pass a string; '' is allowed";

  // The keys of fencing counters and queues contain a control character, so that no lock can have the same key.
  return hasControlCharacters(value) ? 'remove its control characters' : undefined;
}
