import { REPORT_KEPT_MS } from '../../engine/store/lock-store.interface.js';
import type { MemoryServer } from './memory-server.js';

/** The reports for one prefix, by the IDs of their processes. Times are in ms since 1970. */
type Reports = Map<string, { readonly text: string; readonly writtenAt: number }>;

/**
 * The reports are stored outside the `MemoryServer`, because another version of this package in the same process may
 * have created that object without them.
 */
const reportsOfServers = new WeakMap<MemoryServer, Map<string, Reports>>();

/** Implements `LockStore.exchangeReports()`. */
export function exchangeInMemory(
  server: MemoryServer,
  prefix: string,
  processId: string,
  text: string,
): Map<string, string> {
  const now = server.epoch;
  const reports = reportsOfServers.getOrInsert(server, new Map()).getOrInsert(prefix, new Map());

  for (const [id, { writtenAt }] of reports) {
    if (id === processId || Math.abs(now - writtenAt) >= REPORT_KEPT_MS) reports.delete(id);
  }
  const others = new Map(reports.entries().map(([id, report]) => [id, report.text]));
  if (text !== '') reports.set(processId, { text, writtenAt: now });
  return others;
}
