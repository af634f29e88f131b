import type { ExecutionContext } from '@nestjs/common';
import { MAX_METADATA_LENGTH } from '../../../api/constants.js';
import { withCallContext } from '../../../api/errors/redis-lock-options.error.js';
import type { LockOptions } from '../../../api/interfaces/lock-options.interface.js';
import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import type { TransactionOptions } from '../../../locks/engine/calls/calls.js';
import type { AcquireOptions } from '../../../locks/engine/lock-engine.js';
import { freezeChecked, LOCK_OPTION_RULES } from '../../../locks/options/lock-options.js';
import { checkOptions } from '../../../locks/options/option-rules.js';
import { ignoreFailure } from '../../framework/reflection/thenable.js';
import { transactionsAmong } from '../../transactions/transactions-among.js';
import { withRequest } from '../key/key-context.js';
import { decoratorOf, type LockedMethod } from '../method/locked-method.js';
import { isListenerRequest, listenerOptionsOf, type ListenerOptions } from './listener-options.js';
import { unlessReadEarly } from './without-arguments.js';

/**
 * Returns the lock options for one call. If `metadata`, `ticket` or `transaction` is a function, calls it to get the
 * value. The options also carry the open database transactions among the arguments.
 *
 * @throws {RedisLockOptionsError} when one of those functions returns an invalid value, such as a promise.
 */
export function optionsOf(
  method: LockedMethod,
  context: LockKeyContext,
  overrides?: ListenerOptions & Pick<AcquireOptions, 'convertedKeys'>,
): LockOptions {
  const options = evaluateOptions(method, context);
  const transactions = transactionsAmong(context.args);
  const isEvent = context.transport === 'rpc' && isListenerRequest(context.execution as ExecutionContext);
  if (transactions === undefined && overrides === undefined && !isEvent) return options;

  // A listener normally waits without a time limit. A call that overrides `wait` with 0 only tries once, so it does not
  // get the listener defaults.
  const defaults = isEvent && overrides?.wait !== 0 ? listenerOptionsOf(method) : undefined;
  return freezeChecked({ ...options, ...defaults, ...overrides, transactions });
}

/**
 * Returns the options that say which database transactions the call uses.
 *
 * @param contextOf - Performance: creates the context lazily, because only a `transaction` function needs it.
 */
export function transactionOptionsOf(
  method: LockedMethod,
  args: readonly unknown[],
  contextOf: () => LockKeyContext,
): TransactionOptions {
  const option = method.lockOptions.transaction;
  const transaction = typeof option === 'function' ? evaluate(method, contextOf(), 'transaction') : option;
  return { transaction: transaction ?? undefined, transactions: transactionsAmong(args) };
}

function evaluateOptions(method: LockedMethod, context: LockKeyContext): LockOptions {
  const { lockOptions } = method;
  const { metadata, ticket, transaction } = lockOptions;
  const hasFunction =
    typeof metadata === 'function' || typeof ticket === 'function' || typeof transaction === 'function';
  if (!hasFunction) return lockOptions as LockOptions;

  return freezeChecked({
    ...lockOptions,
    metadata: evaluate(method, context, 'metadata'),
    ticket: unlessReadEarly(context.args, () => evaluate(method, context, 'ticket')),
    transaction: unlessReadEarly(context.args, () => evaluate(method, context, 'transaction')),
  } as LockOptions);
}

function evaluate(method: LockedMethod, context: LockKeyContext, name: 'metadata' | 'ticket' | 'transaction'): unknown {
  const option = method.lockOptions[name];
  if (typeof option !== 'function') return option;

  const value = sanitize(name, option(withRequest(context)));
  ignoreFailure(value);
  const callSite = `${decoratorOf(method)} on ${method.target}`;
  withCallContext(callSite, () => checkOptions({ [name]: value ?? undefined }, LOCK_OPTION_RULES));
  return value;
}

/**
 * Cleans up what an option's function has returned. The value may come from a request header, and an odd
 * header must not fail the call. So an array is reduced to its first item. Metadata is also truncated to its limit, and
 * its control characters are replaced with spaces.
 */
function sanitize(name: string, result: unknown): unknown {
  const value: unknown = Array.isArray(result) ? result[0] : result;
  if (name !== 'metadata' || typeof value !== 'string') return value;

  return value.slice(0, MAX_METADATA_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
}
