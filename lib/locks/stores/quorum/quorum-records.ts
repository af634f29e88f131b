import type { LockStore } from '../../engine/store/lock-store.interface.js';
import type { RecordReply, RecordStore, RecordWrite, WriteOutcome } from '../../engine/store/record-store.interface.js';
import { broadcast, majorityOf, type Votes } from './broadcast.js';
import type { Quorum } from './quorum-node.js';

/**
 * Stores job records on a quorum. A write counts once a majority has it, and a read returns the greatest version among
 * a majority. Any two majorities have a server in common, so a read finds the last write.
 *
 * If two writes replace the same version, at most one gets a majority. But a later read may find the other on a
 * minority. So compare-and-set only decides which process reports a job's tick. The job lock decides which one runs it.
 */
export class QuorumRecords implements RecordStore {
  constructor(private readonly quorum: Quorum) {}

  read(key: string): Promise<RecordReply> {
    return broadcast({ ...this.quorum, send: ({ store }) => store.records.read(key), decide: decideRead });
  }

  write(write: RecordWrite): Promise<WriteOutcome> {
    return broadcast({ ...this.quorum, send: ({ store }) => store.records.write(write), decide: decideWrite });
  }

  /** If a server misses the removal, its record stays until it expires. Reads may find it once tombstones are gone. */
  remove(key: string, defaultMs: number): Promise<boolean> {
    const decide = (votes: Votes<boolean>): boolean | undefined =>
      votes.replies.size < votes.majority ? undefined : votes.count((hadRecord) => hadRecord) > 0;
    return broadcast({ ...this.quorum, send: ({ store }) => store.records.remove(key, defaultMs), decide });
  }

  scan(): ReturnType<RecordStore['scan']> {
    return scanMajority(this.quorum, (store) => store.records.scan());
  }
}

/** Scans each server in turn. A minority may fail, because any majority finds every key that a majority stores. */
export async function* scanMajority(
  { nodes }: Quorum,
  scan: (store: LockStore) => AsyncIterable<readonly string[]>,
): AsyncGenerator<readonly string[], void, undefined> {
  let failuresAllowed = nodes.length - majorityOf(nodes);
  for (const { store } of nodes) {
    try {
      yield* scan(store);
    } catch (failure) {
      if (failuresAllowed === 0) throw failure;
      failuresAllowed -= 1;
    }
  }
}

function decideRead(votes: Votes<RecordReply>): RecordReply | undefined {
  const replies = [...votes.replies.values()];
  if (replies.length < votes.majority) return undefined;

  const versionOf = ({ record }: RecordReply): number => record?.version ?? -1;
  const newest = replies.reduce((best, reply) => (versionOf(reply) > versionOf(best) ? reply : best));

  // A write may have reached any majority of the servers. A read is only sure to find it if a majority has lost no data
  // since. So `intactSince` is the earliest time since which a majority has been intact.
  const times = replies.map(({ intactSince = -Infinity }) => intactSince).sort((one, other) => one - other);
  return { ...newest, intactSince: times[votes.majority - 1] };
}

/** Returns `undefined` while pending votes can still change the outcome of the write. */
function decideWrite(votes: Votes<WriteOutcome>): WriteOutcome | undefined {
  const count = (wanted: WriteOutcome): number => votes.count((outcome) => outcome === wanted);
  if (count('written') >= votes.majority) return 'written';

  const mayBeWritten = count('written') + votes.pending >= votes.majority;
  return !mayBeWritten && count('outdated') > 0 ? 'outdated' : undefined;
}
