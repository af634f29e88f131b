import { context, SpanStatusCode, type Context, type Span, type Tracer } from '@opentelemetry/api';
import { lockErrorOf } from '../../api/errors/lock-error-of.js';
import { LockNotAcquiredError } from '../../api/errors/lock-not-acquired.error.js';
import type { LockAcquireMessage, LockHeldMessage } from '../../api/interfaces/lock-events.interface.js';
import { listen } from '../../nest/events/listen.js';
import { attributesOf, NAMESPACE } from './attributes.js';

/**
 * Records two spans for each lock: `acquire`, while the caller waits, and `hold`. Both are children of the caller's
 * span. `hold` starts when the caller continues, because the lock may arrive in the async context of another caller.
 * The returned function stops that.
 */
export function startSpans(tracer: Tracer): () => void {
  /** The spans of calls that are acquiring a lock, and the contexts of their callers. */
  const acquiring = new WeakMap<LockAcquireMessage, { readonly span: Span; readonly parent: Context }>();
  /** The spans of holders. All messages about one holder have the same array `keys`. */
  const holding = new WeakMap<readonly string[], Span>();

  const start = (operation: string, message: LockAcquireMessage, parent: Context): Span =>
    tracer.startSpan(`${operation} ${message.label ?? 'lock'}`, { attributes: attributesOf(message) }, parent);

  const end = ({ keys, handOver }: LockHeldMessage, reason?: string): void => {
    const span = holding.get(keys);
    holding.delete(keys);

    span?.setAttribute(`${NAMESPACE}.hand_over`, handOver);
    if (reason !== undefined) fail(span, `LOCK_LOST`, reason);
    span?.end();
  };

  return listen({
    'tracing:nestjs-redis-lock:acquire:start': (message) => {
      const parent = context.active();
      acquiring.set(message, { span: start('acquire', message, parent), parent });
    },
    'tracing:nestjs-redis-lock:acquire:asyncEnd': (message) => {
      const call = acquiring.get(message);
      if (call === undefined) return;

      const { result: lock } = message;
      endAcquire(call.span, message);
      if (lock?.isHeld !== true) return;
      // With `reentry: 'share'`, the span has started already.
      if (!holding.has(lock.keys)) holding.set(lock.keys, start('hold', message, call.parent));
    },
    'nestjs-redis-lock:released': (message) => end(message),
    'nestjs-redis-lock:lost': (message) => end(message, message.reason),
  });
}

/**
 * A taken lock is contention, not a fault. Only the code of an error is recorded, because its message contains the key.
 */
function endAcquire(span: Span, { error, result }: LockAcquireMessage): void {
  const isBusy = error instanceof LockNotAcquiredError;
  span.setAttribute(`${NAMESPACE}.outcome`, result !== undefined ? 'held' : isBusy ? 'busy' : 'refused');
  if (result === undefined && !isBusy) fail(span, lockErrorOf(error)?.code ?? 'aborted');
  span.end();
}

function fail(span: Span | undefined, type: string, reason?: string): void {
  span?.setAttribute('error.type', type);
  if (reason !== undefined) span?.setAttribute(`${NAMESPACE}.reason`, reason);
  span?.setStatus({ code: SpanStatusCode.ERROR });
}
