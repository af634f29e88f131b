import type { Lease } from './lease/lease.js';
import type { WakeUps } from './queue/wake-ups.js';

/** Health beyond "does Redis respond". */
export interface EngineHealth {
  readonly wakeUps: WakeUps['state'];
  /** How late the most overdue renewal is: in milliseconds, and as a share of its `ttl`. */
  readonly renewalLag: { readonly ms: number; readonly ofTtl: number };
}

export function healthOf(leases: readonly Lease[], wakeUps: WakeUps, now: number): EngineHealth {
  let renewalLag = { ms: 0, ofTtl: 0 };
  for (const lease of leases) {
    const ms = lease.renewalLagAt(now);
    if (ms / lease.ttl > renewalLag.ofTtl) renewalLag = { ms, ofTtl: ms / lease.ttl };
  }
  return { wakeUps: wakeUps.state, renewalLag };
}
