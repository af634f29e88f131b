// Changes how long held keys last, for all keys of a lock or for none.
import { noteInterrupted } from '../../../api/errors/interrupted-work.js';
import type { EngineContext } from '../context/engine-context.interface.js';
import type { HeldLease, LeaseHolder } from '../lease/lease.interface.js';
import { asStoreFailure, withTimeout } from '../store/deadline.js';
import { backendError, type StoreFailure } from '../store/store-failure.js';

/** The new `ttl` of one key. */
export interface Extension {
  readonly holder: LeaseHolder;
  readonly lease: HeldLease;
  readonly ttl: number;
}

/** Among concurrent calls, the last one decides the `ttl`. */
const latestExtensions = new WeakMap<LeaseHolder, Extension>();

/**
 * Sets the `ttl` of the leases, for now and for later renewals. They are first extended and only then shortened, so
 * that a failed call cannot end the lock earlier than its holder expects.
 */
export async function extendLeases({ store, clock }: EngineContext, extensions: readonly Extension[]): Promise<void> {
  const deadline = clock.now() + store.commandTimeout;
  for (const extension of extensions) latestExtensions.set(extension.holder, extension);

  // 1. Make the leases last at least their new `ttl`.
  await renewOrRestore('extended', extensions, ({ lease, ttl }) => lease.renew(ttl));
  const room = store.makeRoomFor?.(Math.min(...extensions.map(({ ttl }) => ttl)));
  if (room !== undefined) await room;

  // 2. Set the new `ttl`, which shortens any longer lease. If that fails or takes too long, later renewals retry it.
  //    During step 1, a lease may have passed to another caller, or a later `extend()` may have chosen another `ttl`.
  const adopted = extensions.map((extension) => {
    const { holder, lease, ttl } = extension;
    const shorten = latestExtensions.get(holder) === extension ? 'now' : 'with the next renewal';
    return lease.setTtl(lease.hasHolder(holder) ? ttl : undefined, shorten);
  });
  await withTimeout(clock, Math.max(0, deadline - clock.now()), Promise.all(adopted)).catch(() => undefined);
}

/** Calls `renew` for each lease. If it fails for one of them, all get their previous `ttl` back. */
export async function renewOrRestore<Part extends Pick<Extension, 'lease'>>(
  action: 'extended' | 'handed off',
  parts: readonly Part[],
  renew: (part: Part) => Promise<void>,
): Promise<void> {
  const previousTtls = parts.map(({ lease }) => lease.ttl);
  const results = await Promise.allSettled(parts.map(renew));

  const failure = results.find((result) => result.status === 'rejected');
  if (failure === undefined) return;

  for (const [index, { lease }] of parts.entries()) void lease.setTtl(previousTtls[index]);

  const { key } = (parts[results.indexOf(failure)] as Part).lease;
  throw holderError(`Lock "${key}" could not be ${action}`, asStoreFailure(failure.reason), key);
}

/** Creates the error for a holder's command. The holder's work may have had effects, so a retry is not safe. */
export function holderError(message: string, failure: StoreFailure, key: string): Error {
  const error = backendError(message, failure, key);
  noteInterrupted(error);
  return error;
}
