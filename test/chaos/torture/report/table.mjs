import { limitsOf } from './verdict.ts';

const ROWS = [
  ['locks taken', 'locks'],
  ['commands for a lock that nobody else wants, on all servers', 'commandsPerLock'],
  ['critical sections of foreign programs', 'foreign'],
  ['times that a process took the lead', 'leaders'],
  ['locks handed off', 'handedOff'],
  ['of these continued with a ticket', 'continued'],
  ['seconds under a lock', 'secondsBelieved'],
  ['of these excused, because the test took the key away or a master was replaced', 'secondsExcused'],
  ['worker processes started', 'started'],
  ['holders that kept their lock through lost writes', 'keptThroughLoss'],
  ['two holders at once, after the test took the key away', 'overlapsOfLosses'],
  ['two holders at once, in a failover', 'overlapsOfFailOvers'],
  ['stale writes refused', 'staleRefused'],
  ['queues of killed processes, one ttl after the end', 'queuesAtFirst'],
  ['ms that a lock was free for a wait of up to 60 s, as measured, with stopped processes', 'freeAsMeasured'],
  ['ms that a lock was free for lead(), as measured, with stopped processes', 'freeAsMeasuredForLongWaits'],
];

const line = (title, value) => `| ${title} | ${value} |`;

export function toMarkdown({
  topology,
  permits,
  seed,
  seconds,
  processes,
  keys,
  figures,
  failOvers,
  faults,
  outcomes,
}) {
  return [
    `Topology ${topology}, seed ${seed}, ${seconds} s, ${processes} processes, ${keys} keys${permits === undefined ? '' : `, ${permits} permits`}.`,
    '',
    line('', ''),
    line('---', '---:'),
    ...ROWS.map(([title, name]) => line(title, figures[name])),
    ...failOvers.map(({ kind, ms, first, every }) =>
      line(
        `fail-over, ${kind}: until a plain client could write; then until the first lock, until every process had one, ms`,
        `${ms}; ${first}, ${every}`,
      ),
    ),
    ...Object.entries(faults).map(([name, count]) => line(`fault: ${name}`, count)),
    ...Object.entries(outcomes).map(([name, count]) => line(`call ended: ${name}`, count)),
    ...(permits === undefined ? [] : [line('locks that took the last place of a key', figures.lastPlaces)]),
    ...Object.entries(limitsOf(permits)).map(([name, [, title]]) => line(title, figures[name])),
  ].join('\n');
}
