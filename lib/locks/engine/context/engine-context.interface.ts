import type { Clock } from '../../../util/time/clock.js';
import type { LeaseRecovery } from '../lease/lease-recovery.interface.js';
import type { LeaseReleaser } from '../lease/lease-releaser.js';
import type { QuantumOptions } from '../lease/lease.interface.js';
import type { ValueGenerator } from '../lease/value-generator.js';
import type { Cleaner } from '../store/cleaner.js';
import type { LockStore } from '../store/lock-store.interface.js';
import type { LockLog } from './lock-log.interface.js';
import type { LockMonitor } from './lock-monitor.interface.js';

/** The dependencies and settings that all parts of one engine share. */
export interface EngineContext {
  /** Distinguishes this engine's locks from other modules' locks in the same async context. */
  readonly engineId: object;
  readonly store: LockStore;
  readonly clock: Clock;
  readonly random: () => number;
  readonly values: Pick<ValueGenerator, 'next' | 'isOwn'>;
  readonly cleaner: Cleaner;
  readonly releaser: LeaseReleaser;
  readonly recovery: LeaseRecovery;
  readonly log: LockLog;
  readonly monitor: LockMonitor;
  readonly quantum: QuantumOptions;
  /** How many callers may wait for one key. */
  readonly maxWaiters: number;
}
