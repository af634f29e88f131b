import type { History, Loss, Section, Time } from './history.js';

/** A holder renews every third of its ttl, and learns at its next renewal that its key is gone. */
const RENEWALS_PER_TTL = 3;
/** How late a renewal may be on a busy machine. */
const SLACK_MS = 150;
/** Tolerance for comparing a token's time with our clock: tokens may run slightly ahead, and clock reads differ. */
const TOKEN_SLACK_MS = 5;

/** The parts of the history that can explain why a holder did not know that it had lost its lock. */
export type Circumstances = Pick<History, 'losses' | 'outages' | 'pauses' | 'epoch'>;

/**
 * Whether the section may have acquired its lock before `loss` deleted the key. A fencing token is the server's time in
 * microseconds, so a token from after the deletion shows that the section was not affected.
 */
function mayBeHit({ token, begin, keys }: Section, loss: Loss, epoch: number): boolean {
  const mintedAt = token === undefined ? begin : token / 1_000 - epoch;
  return mintedAt <= loss.to + TOKEN_SLACK_MS && (loss.keys?.some((key) => keys.includes(key)) ?? true);
}

/** When a holder must know that its key is gone: at its next renewal if Redis can reply to it, or else at lease end. */
export function notifiedBy({ worker, ttl, renew }: Section, loss: Loss, { outages, pauses }: Circumstances): number {
  const deadline = loss.to + ttl;
  if (!renew) return deadline;
  const renewal = Math.min(loss.to + ttl / RENEWALS_PER_TTL + SLACK_MS, deadline);
  const troubles = [...outages.map(({ from, to }): Time => [from, to]), ...(pauses.get(worker) ?? [])];
  return troubles.some(([from, to]) => from < renewal && to > loss.from) ? deadline : renewal;
}

/** The time spans in which the holder may wrongly believe that it holds `key`, because a fault removed the key. */
export function excusesOf(section: Section, key: string, history: Circumstances): Time[] {
  return history.losses
    .filter(({ keys, from }) => (keys?.includes(key) ?? true) && from < section.heldUntil)
    .filter((loss) => mayBeHit(section, loss, history.epoch))
    .map((loss) => [loss.from, notifiedBy(section, loss, history)]);
}

/** Whether a fault explains the loss that the holder noticed at `at`. */
export const isLossExcused = (section: Section, at: number, { losses, epoch }: Circumstances): boolean =>
  losses.some((loss) => mayBeHit(section, loss, epoch) && loss.from <= at && at <= loss.to + section.ttl + SLACK_MS);

/** The parts of `[from, to]` that no excuse covers. */
export function subtract(from: number, to: number, excuses: readonly Time[]): Time[] {
  let pieces: Time[] = [[from, to]];
  for (const [begin, end] of excuses) {
    pieces = pieces.flatMap(([left, right]): Time[] => [
      [left, Math.min(right, begin)],
      [Math.max(left, end), right],
    ]);
    pieces = pieces.filter(([left, right]) => left < right);
  }
  return pieces;
}
