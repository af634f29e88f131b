import type { Lock } from 'nestjs-redis-lock';
import type { Effects } from '../../harness/faults/fault.js';
import { eventually } from '../../../support/eventually.js';
import type { App, World } from './world.js';

/** How much longer everything may take, because all stages run at once. */
const SLACK = 800;
/** How long after the fault a value without a holder may stay in Redis. */
const CLEAN_UP = 4_000;

/** The violations of one stage. */
export interface Findings {
  readonly wrong: string[];
  /** Violations that a slow machine may cause. */
  readonly late: string[];
}

/** Where and when a fault strikes. */
interface Place {
  readonly world: World;
  readonly app: App;
  readonly fault: Effects;
  /** A key that only this scene uses. */
  readonly key: string;
}

/** An app in one stage when the fault strikes. */
export interface Scene extends Place {
  /** Reports a violation. */
  reportWrong(text: string): void;
  /** Reports a violation that a slow machine may cause. */
  reportLate(text: string): void;
}

/** A lock, and when and why its holder was notified of a loss. */
export interface Hold {
  readonly key: string;
  readonly lock: Lock;
  readonly since: number;
  /** Another caller held the key on another server. If the name leads there again, the lock is lost as stolen. */
  readonly hasRival: boolean;
  loss: { readonly reason: string; readonly late: number } | undefined;
}

/** A call and its result. */
export interface Call<T> {
  readonly what: string;
  readonly since: number;
  value?: T;
  code?: string;
  /** How long the call took, in ms. */
  took?: number;
  /** How much of this time the machine was busy with other things. */
  lost?: number;
}

export function sceneOf(place: Place, { wrong, late }: Findings): Scene {
  return { ...place, reportWrong: (text) => void wrong.push(text), reportLate: (text) => void late.push(text) };
}

export function watchHold(key: string, lock: Lock, hasRival = false): Hold {
  const hold: Hold = { key, lock, since: performance.now(), hasRival, loss: undefined };
  const { signal } = lock;
  const onAbort = (): void => {
    hold.loss = { reason: signal.reason.reason as string, late: Date.now() - lock.expiresAt };
  };
  if (signal.aborted) onAbort();
  else signal.addEventListener('abort', onAbort);
  return hold;
}

export function watchCall<T>({ world }: Scene, what: string, promise: Promise<T>): Call<T> {
  const since = performance.now();
  const call: Call<T> = { what, since };
  const times = (): Pick<Call<T>, 'took' | 'lost'> => ({
    took: performance.now() - since,
    lost: world.delay.lost(since),
  });
  promise.then(
    (value) => Object.assign(call, { value }, times()),
    (error) => Object.assign(call, { code: error.code ?? `${error.name}: ${error.message}` }, times()),
  );
  return call;
}

/** Waits for a call, which must settle within `limit`. */
export async function untilSettled<T>(
  { reportWrong, reportLate }: Scene,
  call: Call<T>,
  limit: number,
): Promise<Call<T>> {
  await eventually(() => call.took !== undefined, limit + 5_000).catch(() => reportWrong(`${call.what} hangs`));
  const { what, took = 0, lost = 0 } = call;
  if (took > limit + SLACK + lost)
    reportLate(`${what} settled after ${Math.round(took)} ms, of which the machine lost ${Math.round(lost)}`);
  return call;
}

/** Checks that the holder still has its key or was notified, then releases it. The next caller has to get the lock. */
export async function checkHold(scene: Scene, hold: Hold, warningsBefore = 0): Promise<void> {
  const { world, app, fault, reportWrong, reportLate } = scene;
  const { key, lock } = hold;
  if (fault.losesData === undefined) await checkAlone(scene, hold);
  await eventually(async () => hold.loss !== undefined || ((await isOurs(world, app, key)) && lock.isHeld)).catch(() =>
    reportLate(`${key}: is neither held nor lost`),
  );
  checkLoss(scene, hold);
  // The connection may be broken, and the client does not know it yet.
  await eventually(() => app.locks.inspect(key).then(() => true)).catch(() => reportLate(`${key}: no connection`));
  const wasLost = hold.loss !== undefined;
  const outcome = await lock.release().catch((error) => error.code as string);
  if (outcome === 'stolen' && !hold.hasRival) reportWrong(`${key}: release says stolen`);
  else if (outcome !== 'released' && !(wasLost && ['expired', 'stolen'].includes(outcome)))
    reportLate(`${key}: release says ${outcome}, ${wasLost ? 'lost' : 'not lost'} before`);
  const isLost = hold.loss !== undefined || ['expired', 'stolen'].includes(outcome);
  if (isLost && outcome === 'released' && !wasLost) reportLate(`${key}: lost while it was released`);
  const warnings = world.loggedLosses(key) - warningsBefore;
  if (warnings !== (isLost ? 1 : 0)) reportWrong(`${key}: ${warnings} warnings, ${isLost ? 'lost' : 'not lost'}`);
  await checkFree(scene, key);
}

function checkLoss({ world, fault, reportWrong, reportLate }: Scene, { key, lock, since, hasRival, loss }: Hold): void {
  if (loss === undefined) return;
  const { reason, late } = loss;
  if (lock.isHeld) reportWrong(`${key}: isHeld after it was lost`);
  if (fault.keepsLocks === true) reportLate(`${key}: lost (${reason}), but should have been kept`);
  // The lease only ends in Redis if the data is lost, or if this process is blocked for longer than the lease.
  if (reason === 'expired' && fault.losesData === undefined && fault.blocksProcess !== true)
    reportLate(`${key}: lost as expired`);
  if (!['expired', 'unreachable', ...(hasRival ? ['stolen'] : [])].includes(reason))
    reportWrong(`${key}: lost as ${reason}`);
  if (late > SLACK / 2 + world.delay.lost(since)) reportLate(`${key}: notified ${late} ms after the end of the lease`);
}

/** Checks that no other caller gets the lock while its holder still believes in it. */
async function checkAlone({ app, reportWrong }: Scene, { key, lock }: Hold): Promise<void> {
  const second = await app.outside.tryAcquire(key, { ttl: 1_000 }).catch(() => null);
  if (second === null) return;
  if (lock.isHeld) reportWrong(`${key}: two holders`);
  await second.release();
}

/** Checks that this process has left nothing in Redis, and that another caller gets the lock. */
export async function checkFree({ world, app, reportLate }: Scene, key: string): Promise<void> {
  await eventually(async () => !(await isOurs(world, app, key)), CLEAN_UP).catch(() =>
    reportLate(`${key}: an orphan is left`),
  );
  const next = await app.outside
    .acquire(key, { wait: world.scaled(1_000 + SLACK) })
    .catch((error) => reportLate(`${key}: the next caller does not get the lock: ${error.message}`));
  await next?.release();
}

export async function isOurs(world: World, app: App, key: string): Promise<boolean> {
  const value = await world.valueOf(app, key);
  return value?.includes(`:${process.pid}:`) === true;
}
