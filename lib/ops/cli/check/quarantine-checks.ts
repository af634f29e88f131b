// Checks whether the servers of a quorum are quarantined. The command does not know the leases of the app, so it never
// assigns a node ID: that could begin a quarantine which is too short.
import { DEFAULT_TTL_MS } from '../../../api/constants.js';
import { majorityOf } from '../../../locks/stores/quorum/broadcast.js';
import {
  judgeQuorum,
  quarantineStateOf,
  TRIAL_RENEWAL,
  type QuarantineState,
} from '../../../locks/stores/quorum/quarantine.js';
import { markerOf } from '../../../locks/stores/redis/redis-keys.js';
import { DROP_RESTORED_MARKER } from '../../../locks/stores/scripts/drop-restored-marker.script.js';
import { parseMarker } from '../../../locks/stores/scripts/identify.script.js';
import { encodeRenew, RENEW } from '../../../locks/stores/scripts/renew.script.js';
import type { Probe } from '../probe.js';
import { formatDuration, formatTime } from '../terminal-text.js';
import { ok, problem, warning, type Finding } from './finding.js';

/** What one server says about its part in the quorum. */
export interface MemberFacts {
  readonly state: QuarantineState;
  /** When the server replied, in milliseconds since 1970 by the clock of this machine. */
  readonly readAt: number;
  readonly nodeId?: string;
  /** The longest lease that processes have reported to the server, in milliseconds. */
  readonly longestTtl?: number;
}

export const UNKNOWN_MEMBER: MemberFacts = { state: { status: 'unknown' }, readAt: 0 };

/** Never rejects. */
export async function readMember(probe: Probe): Promise<MemberFacts> {
  const marker = markerOf(probe.server.space);
  const shortens = false;

  // A server that has restarted from a snapshot must be quarantined. An app arranges that when it connects, by deleting
  // the key with the server's node ID. If no app has connected yet, this check would report the server as ready, and
  // the operator might restart the next one too early. So delete that key here too.
  await probe.run(DROP_RESTORED_MARKER, [marker]).catch(() => undefined);

  const [stored, state] = await Promise.all([
    probe.sendOptional((client) => client.get(marker)),
    quarantineStateOf(probe.runOnLock(RENEW, encodeRenew(TRIAL_RENEWAL.value, TRIAL_RENEWAL.ttl, shortens), marker)),
  ]);
  return { state, readAt: Date.now(), ...parseMarker(stored) };
}

/** The finding for one of the `members`. A quarantine is only a problem if the other servers are not a majority. */
export function checkQuarantine({ state, readAt }: MemberFacts, members: readonly MemberFacts[]): Finding[] {
  if (state.status === 'unknown') return [];

  const states = members.map((member) => member.state);
  const verdict = judgeQuorum(states, majorityOf(members));
  if (verdict === 'new') return [ok('quarantine', 'The quorum is new for this prefix, so it needs no quarantine.')];

  // The quorum may be new. Only the servers that have failed know, and each of those has a finding with its cause.
  if (states.every(({ status }) => status === 'no id' || status === 'unknown')) return [];

  const length = formatDuration(Math.max(DEFAULT_TTL_MS, ...members.map(({ longestTtl = 0 }) => longestTtl)));
  if (state.status === 'open') {
    const outlook = `If it restarts empty, it grants no locks for at least ${length}.`;
    return [ok('quarantine', `The server is not in quarantine. ${outlook}`)];
  }

  const report = verdict === 'open' ? warning : problem;
  const effect = verdict === 'open' ? 'A majority is not in quarantine.' : 'No majority can grant a lock.';

  if (state.status === 'no id') {
    const message = `The server is empty, or has restarted from a snapshot. When an app next uses it, a quarantine of at least ${length} begins.`;
    const remedy =
      'Let your app try a lock or run its health check, and check again. Do not restart another server yet.';
    return [report('quarantine', `${message} ${effect}`, remedy)];
  }

  const end = `${formatTime(readAt + state.leftMs)}, for another ${formatDuration(state.leftMs)}`;
  const remedy =
    'Wait until then, and do not restart another server meanwhile. ' +
    'If none of your locks lasts that long, see docs/troubleshooting.md#a-quarantine-is-too-long.';
  return [report('quarantine', `The server has lost its data, and is in quarantine until ${end}. ${effect}`, remedy)];
}
