const number = (value) => value.toLocaleString('en-US');

/** The table for docs/how-it-is-tested.md: the locks, faults and findings of one run. */
export function excerpt({ seed, seconds, processes, keys, figures, faults }) {
  const injected = Object.values(faults).reduce((sum, count) => sum + count, 0);
  const rows = [
    ['locks taken', figures.locks],
    ['faults injected', injected],
    ['two holders at once, after the test took the key away', figures.overlapsOfLosses],
    ['two holders at once, otherwise', figures.overlaps + figures.overlapsOfFailOvers],
    ['fencing tokens out of order', figures.tokenDisorder],
    ['stale writes that the fencing token kept out', figures.staleRefused],
    ['locks left behind', figures.orphans],
    ['longest wait beyond what was asked, ms', figures.longestBeyond],
    ['longest time that a lock was free while a caller with a `wait` of up to 60 s waited, ms', figures.freeAsMeasured],
    ['longest time that a lock was free while `lead()` waited, ms', figures.freeAsMeasuredForLongWaits],
    ['unhandled rejections', figures.troubles],
  ];
  return [
    `| ${processes} processes, ${keys} keys, ${seconds} s, seed ${seed} | Result |`,
    '|---|---:|',
    ...rows.map(([what, value]) => `| ${what} | ${number(value)} |`),
  ].join('\n');
}
