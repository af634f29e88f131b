import { createInterface } from 'node:readline';
import type { JobInfo } from '../../jobs/core/state/stored-records.js';
import { parseHolders } from '../../locks/engine/lease/value-generator.js';
import { hasNewHolder, releaseShown, type Holding } from '../../locks/engine/release-shown.js';
import { withBackendError } from '../../locks/engine/store/deadline.js';
import type { StoredLock } from '../../locks/engine/store/lock-store.interface.js';
import { notifyHolderOnCluster } from './cluster/notify-holder.js';
import { describeFree } from './list-locks.js';
import { describeLock, viewOf, type LockView } from './lock-view.js';
import type { OperatorStore } from './operator-store.js';
import { EXIT, UsageError, type Line, type Report } from './report.js';
import { formatTime, toText } from './terminal-text.js';

const OUTCOMES = {
  released: [EXIT.ok, 'The lock was released.'],
  free: [EXIT.free, 'Nothing was released, because the lock became free in the meantime.'],
  declined: [EXIT.notReleased, 'Nothing was released.'],
  changed: [
    EXIT.notReleased,
    'Nothing was released, because the lock has a new holder. Run the command again to see it.',
  ],
  unidentified: [
    EXIT.notReleased,
    'Nothing was released, because an empty or binary value does not identify its holder. ' +
      'Find out what wrote the key. Remove it with DEL only if it is a lock whose holder has stopped.',
  ],
} as const;

type Outcome = keyof typeof OUTCOMES;

/** A lock at one moment. */
interface Snapshot extends Holding {
  readonly stored: StoredLock | null;
}

/**
 * The command `release`.
 *
 * @throws {UsageError} when nobody can confirm the release.
 */
export async function releaseLock(
  store: OperatorStore,
  key: string,
  { isConfirmed }: { readonly isConfirmed: boolean },
): Promise<Report> {
  const hasTerminal = process.stdin.isTTY && process.stderr.isTTY;
  if (!isConfirmed && !hasTerminal) {
    throw new UsageError(
      'The release command asks for confirmation, but there is no terminal. Pass --yes to release without asking.',
    );
  }

  const shown = await takeSnapshot(store, key);
  if (shown.stored === null) {
    return { exitCode: EXIT.free, json: { outcome: 'free', lock: null }, lines: [describeFree(store, key)] };
  }

  const job = await store.jobOf(key);
  const mayBeStuck = await store.mayBeStuck(key);
  const lock = viewOf(store.inspection.infoOf(key, shown.stored), { isJob: job !== undefined, mayBeStuck });
  const fate = job === undefined ? [] : [fateOf(job)];

  const mayRelease = isConfirmed || (await confirm([...describeLock(lock), '', riskOf(lock), ...fate]));
  const outcome = mayRelease ? await releaseSnapshot(store, key, shown) : 'declined';

  const [exitCode, message] = OUTCOMES[outcome];
  const result = [message, ...(outcome === 'released' ? fate : [])];
  return { exitCode, json: { outcome, lock }, lines: isConfirmed ? [...describeLock(lock), '', ...result] : [message] };
}

/** What a release means for the job that the lock belongs to. */
function fateOf({ lastRun, nextTick, pausedUntil }: JobInfo): string {
  if (pausedUntil !== undefined) return 'Releasing the lock resumes the job.';

  const run = lastRun?.state === 'running' ? "The job's run counts as interrupted and is not repeated. " : '';
  return `${run}The job runs again at its next tick${nextTick === undefined ? '' : `, ${formatTime(nextTick) ?? ''}`}.`;
}

async function takeSnapshot(store: OperatorStore, key: string): Promise<Snapshot> {
  const [tokens, stored] = await Promise.all([
    store.lastTokens(key),
    withBackendError(store.locks.inspect(key), 'inspect the lock'),
  ]);
  const owners = stored === null ? [] : parseHolders(stored.value).map(({ owner }) => owner);
  return { stored, owners, tokens };
}

/** Asks on the standard error, so that the standard output can be JSON. The end of the input means no. */
async function confirm(facts: readonly Line[]): Promise<boolean> {
  process.stderr.write(`${toText(facts)}Release this lock? [y/N] `);

  const answer = await new Promise<string>((resolve) => {
    createInterface({ input: process.stdin })
      .once('line', resolve)
      .once('close', () => resolve(''));
  });
  return /^y(?:es)?$/iu.test(answer.trim());
}

function riskOf({ state, isTick, holders }: LockView): string {
  if (isTick) return 'Without this key, another replica may run the tick again.';
  if (state !== 'held') return 'Nothing is running under this lock, and its key will expire.';
  if (holders.some(({ host }) => host === null)) return 'The other program is not notified and may keep running.';
  return "The holder's signal will abort. Work that ignores the signal keeps running alongside the next holder.";
}

async function releaseSnapshot(store: OperatorStore, key: string, shown: Snapshot): Promise<Outcome> {
  const outcome = await releaseShown({
    read: async () => {
      const present = await takeSnapshot(store, key);
      if (present.stored === null) return 'free';
      return hasNewHolder(shown, present) ? 'changed' : present.stored;
    },
    tryRelease: async (value) => {
      await store.jobs.stopRun(key);
      const isReleased = await withBackendError(store.locks.forceRelease(key, value), 'confirm the release');
      if (isReleased) await notifyHolderOnCluster(store.target, key, value);
      return isReleased;
    },
  });
  if (outcome !== 'unsteady') return outcome;

  throw new Error('Could not release the lock: its holders renew it too often. Run the command again.');
}
