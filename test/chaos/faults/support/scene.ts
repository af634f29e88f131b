import type { Lock } from 'nestjs-redis-lock';
import type { Effects } from '../../harness/faults/fault.js';
import { eventually } from '../../../support/eventually.js';
import type { App, World } from './world.js';

/** Extra milliseconds for each time limit, because all stages run at once and slow each other down. */
const SLACK = 800;
/** How long after the fault a value without a holder may stay in Redis. */
const CLEAN_UP = 4_000;

/** One test case: an app that is at one stage of a lock's life when the fault strikes. */
export interface Scene {
  readonly world: World;
  readonly app: App;
  readonly fault: Effects;
  /** A key that only this scene uses. */
  readonly key: string;
  /** Reports a violation. */
  report(text: string): void;
}

/** A lock that a test has acquired. `loss` records why the lock was lost, and how late its holder was notified. */
export interface Hold {
  readonly key: string;
  readonly lock: Lock;
  /** Whether another caller holds the key on another server. If so, the lock may be reported as stolen. */
  readonly hasRival: boolean;
  loss: { readonly reason: string; readonly late: number } | undefined;
}

/** A call and its result. */
export interface Call<T> {
  readonly what: string;
  value?: T;
  code?: string;
  /** How long the call took, in ms. */
  took?: number;
}

/** Records the loss of a lock. Call it right after the acquire, or the delay would count as a late notification. */
export function watchHold(key: string, lock: Lock, hasRival = false): Hold {
  const hold: Hold = { key, lock, hasRival, loss: undefined };
  const { signal } = lock;
  const onAbort = (): void => {
    hold.loss = { reason: signal.reason.reason as string, late: Date.now() - lock.expiresAt };
  };
  if (signal.aborted) onAbort();
  else signal.addEventListener('abort', onAbort);
  return hold;
}

export function watchCall<T>(what: string, promise: Promise<T>): Call<T> {
  const since = performance.now();
  const call: Call<T> = { what };
  const settle = (outcome: Partial<Call<T>>): unknown =>
    Object.assign(call, outcome, { took: performance.now() - since });
  promise.then(
    (value) => settle({ value }),
    (error) => settle({ code: error.code ?? `${error.name}: ${error.message}` }),
  );
  return call;
}

/** Waits for a call, which must settle within `limit`. */
export async function untilSettled<T>({ world, report }: Scene, call: Call<T>, limit: number): Promise<Call<T>> {
  await eventually(() => call.took !== undefined, limit + 5_000).catch(() => report(`${call.what} hangs`));
  const { what, took = 0 } = call;
  if (took > limit + SLACK + world.blockedMs()) report(`${what} settled after ${Math.round(took)} ms`);
  return call;
}

/** Checks that the holder still has its key or was notified, then releases it. The next caller has to get the lock. */
export async function checkHold(scene: Scene, hold: Hold, warningsBefore = 0): Promise<void> {
  const { world, app, fault, report } = scene;
  const { key, lock } = hold;
  if (fault.losesData === undefined) await checkAlone(scene, hold);
  await eventually(async () => hold.loss !== undefined || ((await isOurs(world, app, key)) && lock.isHeld)).catch(() =>
    report(`${key}: is neither held nor lost`),
  );
  checkLoss(scene, hold);
  // The connection may be broken without the client knowing it yet. So wait for a reply before the release.
  await eventually(() => app.locks.inspect(key).then(() => true)).catch(() => report(`${key}: no connection`));
  const wasLost = hold.loss !== undefined;
  const outcome = await lock.release().catch((error) => error.code as string);
  if (outcome === 'stolen' && !hold.hasRival) report(`${key}: release says stolen`);
  else if (outcome !== 'released' && !(wasLost && ['expired', 'stolen'].includes(outcome)))
    report(`${key}: release says ${outcome}, ${wasLost ? 'lost' : 'not lost'} before`);
  const isLost = hold.loss !== undefined || ['expired', 'stolen'].includes(outcome);
  if (isLost && outcome === 'released' && !wasLost) report(`${key}: lost while it was released`);
  const warnings = world.loggedLosses(key) - warningsBefore;
  if (warnings !== (isLost ? 1 : 0)) report(`${key}: ${warnings} warnings, ${isLost ? 'lost' : 'not lost'}`);
  await checkFree(scene, key);
}

function checkLoss({ world, fault, report }: Scene, { key, lock, hasRival, loss }: Hold): void {
  if (loss === undefined) return;
  const { reason, late } = loss;
  if (lock.isHeld) report(`${key}: isHeld after it was lost`);
  if (fault.keepsLocks === true) report(`${key}: lost (${reason}), but should have been kept`);
  // The lease only ends in Redis if the data is lost, or if this process is blocked for longer than the lease.
  // In a failover, the handshakes of all apps may block it while a short lease runs out.
  const { message } = lock.signal.reason as Error;
  const wasBlocked = fault.blocksProcess === true || (fault.isTakenOver === true && message.includes('was blocked'));
  if (reason === 'expired' && fault.losesData === undefined && !wasBlocked) report(`${key}: ${message}`);
  if (!['expired', 'unreachable', ...(hasRival ? ['stolen'] : [])].includes(reason))
    report(`${key}: lost as ${reason}`);
  if (late > SLACK / 2 + world.blockedMs()) report(`${key}: notified ${late} ms after the end of the lease`);
}

/** Checks that no other caller gets the lock while `isHeld` is still true for its holder. */
async function checkAlone({ app, report }: Scene, { key, lock }: Hold): Promise<void> {
  const second = await app.outside.tryAcquire(key, { ttl: 1_000 }).catch(() => null);
  if (second === null) return;
  if (lock.isHeld) report(`${key}: two holders`);
  await second.release();
}

/** Checks that this process has left nothing in Redis, and that another caller gets the lock. */
export async function checkFree({ world, app, report }: Scene, key: string): Promise<void> {
  await eventually(async () => !(await isOurs(world, app, key)), CLEAN_UP).catch(() =>
    report(`${key}: an orphan is left`),
  );
  const next = await app.outside
    .acquire(key, { wait: 1_000 + SLACK })
    .catch((error) => report(`${key}: the next caller does not get the lock: ${error.message}`));
  await next?.release();
}

export async function isOurs(world: World, app: App, key: string): Promise<boolean> {
  const value = await world.valueOf(app, key);
  return value?.includes(`:${process.pid}:`) === true;
}
