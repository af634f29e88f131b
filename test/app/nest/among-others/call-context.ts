// The app's own async context. Calls may have equal arguments, so this is also how the test tells them apart.
import { AsyncLocalStorage } from 'node:async_hooks';

export interface CallContext {
  readonly call: string;
  /** Says who has set this context: the caller, the consumer of the result, or a layer. */
  readonly setBy: string;
  /** The positions in the stack of the decorators that are retrying with another key. */
  readonly retriedBy: readonly number[];
}

const contexts = new AsyncLocalStorage<CallContext>();

export function currentContext(): CallContext {
  const context = contexts.getStore();
  if (context === undefined) throw new Error('The async context of the call is lost.');
  return context;
}

export function runAsCall<T>(call: string, body: () => T): T {
  return contexts.run({ call, setBy: 'the caller', retriedBy: [] }, body);
}

export function runInContext<T>(changes: Partial<CallContext>, body: () => T): T {
  return contexts.run({ ...currentContext(), ...changes }, body);
}

/** Binds `job` to the current `CallContext` only. The library still sees the async context in which a queue runs it. */
export function keepContext(job: () => unknown): () => unknown {
  const context = currentContext();
  return () => contexts.run(context, async () => await job());
}
