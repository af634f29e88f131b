import type { History, Loss, Section, Time } from './history.js';

/** A holder is notified of a loss by its next renewal, a third of the ttl after the last one. */
const RENEWALS_PER_TTL = 3;
/** How late a renewal may be on a busy machine. */
const SLACK_MS = 150;
/** A fencing token may be a little ahead of the server's clock, and the two clocks are not read at the same moment. */
const TOKEN_SLACK_MS = 5;

/** The parts of the history that can explain why a holder did not know that it had lost its lock. */
export type Circumstances = Pick<History, 'losses' | 'outages' | 'pauses' | 'epoch'>;

/**
 * Whether the section may have got its lease before the loss. A fencing token is the server's time in microseconds. So
 * if the token is younger than the loss, this section lost nothing.
 */
function mayBeHit({ token, begin, keys }: Section, loss: Loss, epoch: number): boolean {
  const mintedAt = token === undefined ? begin : token / 1_000 - epoch;
  return mintedAt <= loss.to + TOKEN_SLACK_MS && (loss.keys?.some((key) => keys.includes(key)) ?? true);
}

/** When a holder must know of a loss: at its next renewal, or at its deadline if that renewal could get no reply. */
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
