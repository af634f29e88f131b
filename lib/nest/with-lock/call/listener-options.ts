// A listener's event is lost if its lock is refused, so a listener has other defaults than a request.
// ../../framework/reflection/callbacks.ts defines which methods are listeners.
import type { ExecutionContext } from '@nestjs/common';
import type { AcquireOptions } from '../../../locks/engine/lock-engine.js';
import { findMarker } from '../../../locks/engine/scope/async-scope.js';
import { Delivery } from '../../framework/messages/delivery.js';
import { heartbeatsOf } from '../../framework/messages/kafka-heartbeats.js';
import { findMethod, isObject } from '../../framework/reflection/discovery.js';
import { handlesEvents } from '../../framework/transports/rpc.transport.js';
import type { DirectCall, LockedMethod } from '../method/locked-method.js';

export type ListenerOptions = Partial<
  Pick<AcquireOptions, 'wait' | 'backendWait' | 'asListener' | 'isListener' | 'isQueueJob'>
>;

export type ListenerKind = 'event listener' | 'processor';

/** For each lock, the prototypes and instances on which its method is a listener. In a sibling class, it may not be. */
const listeningHosts = new WeakMap<LockedMethod, Set<object>>();

const processors = new WeakSet<LockedMethod>();

export function markAsListener(method: LockedMethod, host: object, kind: ListenerKind): void {
  if (kind === 'processor') processors.add(method);
  listeningHosts.getOrInsert(method, new Set()).add(host);
}

export function isProcessorLock(method: LockedMethod): boolean {
  return processors.has(method);
}

/**
 * True if Nest calls the handler for an event, except over Kafka. A Kafka handler keeps the ordinary time limits,
 * because Kafka redelivers a refused event, and a long wait would block a rebalance.
 */
export function isListenerRequest(execution: ExecutionContext): boolean {
  return handlesEvents(execution.getHandler()) && heartbeatsOf(execution.getArgByIndex(1)) === undefined;
}

/** True if the method is a listener. A call from the app's own code counts too, because it looks the same as Nest's. */
export function isListenerCall({ method, self }: Pick<DirectCall, 'method' | 'self'>): boolean {
  const hosts = listeningHosts.get(method);
  if (hosts === undefined) return false;

  for (let host = self; isObject(host); host = Reflect.getPrototypeOf(host)) {
    if (hosts.has(host)) return !isKafkaHandler(findMethod(host, method.propertyKey));
  }
  return false;
}

/**
 * Recognizes a Kafka event handler whose call has bypassed our interceptor, because another decorator hides
 * `@WithLock()` from Nest. The sign is a `Delivery` in the async context, which only Kafka handlers have.
 */
function isKafkaHandler(called: object | undefined): boolean {
  return called !== undefined && handlesEvents(called) && findMarker((each) => each instanceof Delivery) !== undefined;
}

/**
 * Returns a listener's options, in which `wait` and `backendWait` are unlimited. A limit stays if the decorator sets
 * it, or sets the policy for reaching it (`onBusy` or `onBackendError`). The module's `defaults` are ignored: they are
 * meant for requests, whose senders can try again.
 */
export function listenerOptionsOf(method: LockedMethod): ListenerOptions {
  const { lockOptions, policy } = method;
  const { wait, backendWait, reentry } = lockOptions;
  const limitsOutage = backendWait !== undefined || policy.onBackendError !== 'throw';
  const role = { isListener: true, isQueueJob: isProcessorLock(method) };
  const always = limitsOutage ? role : { ...role, backendWait: Infinity };

  // The decorator already waits for ever, so no limit has to be lifted. `asListener` is still set, so that a growing
  // backlog of events is reported.
  if (wait === Infinity) return { ...always, asListener: { waitsForCaller: false, minWait: Infinity } };
  if (wait !== undefined || policy.onBusy !== 'throw') return always;
  return { ...always, wait: Infinity, asListener: { waitsForCaller: reentry === undefined } };
}
