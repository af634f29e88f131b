const MAX_PER_KIND = 5;

const ofSection = ({ id, token, renew, ttl, begin, heldUntil, isHeldAtBegin, calledAt, keys, plan, end }) =>
  JSON.stringify({ id, keys, plan, token, ttl, renew, calledAt, begin, heldUntil, isHeldAtBegin, end });

/** Describes the first findings of each kind, with the faults at that time. */
export function explain(
  { overlaps, tokenDisorder, goneEarly, refusedWhileHeld, notifiedLate, wronglyContinued },
  { longestFree, longestFreeForLongWaits, waits, left },
  history,
) {
  const kinds = { overlaps, tokenDisorder, goneEarly, refusedWhileHeld, notifiedLate, wronglyContinued };
  const lines = Object.entries(kinds).flatMap(([kind, findings]) =>
    findings
      .slice(0, MAX_PER_KIND)
      .flatMap(({ key, first, second, what }) => [
        `${kind}${key === undefined ? '' : ` of ${key}`}: ${what}`,
        `  ${ofSection(first)}`,
        ...(second === undefined ? [] : [`  ${ofSection(second)}`]),
        ...around(first, history).map((text) => `  ${text}`),
      ]),
  );
  return [
    ...lines,
    ...history.troubles.slice(0, MAX_PER_KIND),
    ...ofWait(waits),
    ...ofFree(longestFree, history),
    ...ofFree(longestFreeForLongWaits, history),
    ...ofLeft(left),
  ];
}

const NOTEWORTHY_MS = 100;

/** A single attempt may take a second, so only slower ones are printed. */
const NOTEWORTHY_TRY_MS = 1_100;

const ofWait = ({ beyond, tries }) => [
  ...(beyond.ms < NOTEWORTHY_MS
    ? []
    : [`longest wait, ${beyond.ms.toFixed(0)} ms beyond: ${JSON.stringify(beyond.want)}`]),
  ...(tries.ms < NOTEWORTHY_TRY_MS
    ? []
    : [`longest single try, ${tries.ms.toFixed(0)} ms: ${JSON.stringify(tries.want)}`]),
];

const ofLeft = ({ orphans, queues, endless }) =>
  Object.entries({ orphans, queues, endless }).flatMap(([kind, keys]) =>
    keys.slice(0, MAX_PER_KIND).map((key) => `${kind}: ${key}`),
  );

/** Describes the call that waited, and who held the lock before and after. */
function ofFree({ ms, from, to, want }, history) {
  if (want === undefined || ms < NOTEWORTHY_MS) return [];
  return [
    `longest free, ${ms.toFixed(0)} ms: ${JSON.stringify({ from, to, want })}`,
    ...around({ keys: want.keys, begin: from, heldUntil: to, worker: want.worker }, history).map((text) => `  ${text}`),
  ];
}

const NEAR_MS = 2_000;
const NEXT_TO_MS = 100;
/** Shorter pauses are not printed, because a busy machine causes many. The saved history has all of them. */
const NOTEWORTHY_PAUSE_MS = 200;

function around({ id, keys, begin, heldUntil, worker }, { sections, losses, outages, strikes, pauses }) {
  const isWithin = (ms) => (other) => other.from < heldUntil + ms && other.to > begin - ms;
  const isNear = isWithin(NEAR_MS);
  const neighbours = [...sections.values()].filter(
    (other) => other.id !== id && other.keys.some((key) => keys.includes(key)),
  );
  const own = (pauses.get(worker) ?? [])
    .filter(([from, to]) => to - from >= NOTEWORTHY_PAUSE_MS)
    .map(([from, to]) => ({ from, to }));
  return [
    ...neighbours
      .filter((other) => isWithin(NEXT_TO_MS)({ from: other.begin, to: other.heldUntil }))
      .map((other) => `neighbour ${ofSection(other)}`),
    ...losses.filter(isNear).map((loss) => `loss ${JSON.stringify(loss)}`),
    ...outages.filter(isNear).map((outage) => `outage ${JSON.stringify(outage)}`),
    ...strikes.filter(isNear).map((strike) => `fault ${JSON.stringify(strike)}`),
    ...own.filter(isNear).map((pause) => `pause of ${worker} ${JSON.stringify(pause)}`),
  ];
}
