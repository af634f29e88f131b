import type { LockHandle } from '../../../../lib/locks/engine/holder/lock-handle.js';
import type { AcquireOptions } from '../../../../lib/locks/engine/lock-engine.js';
import type { SimulatedTransaction } from '../callers/simulated-transaction.js';
import type { SimulatedProcess } from '../process/simulated-process.js';

export function canonicalOf(key: string): string {
  return key.toLowerCase();
}

/** One call of a `NestingCaller`, as the app sees it. It knows nothing of the engine's claims and turns. */
export class NestedCall {
  /** Names the call in the trace: `3.5` is an inner call of call `3`. */
  id = '';
  state: 'waiting' | 'running' | 'ended' | 'rejected' = 'waiting';
  lock: LockHandle | undefined;
  /** Whether the lock's signal aborted while the call was running. */
  isNotified = false;
  /** When the caller aborted its wait, on its process's clock. */
  abortedAt = Infinity;
  readonly canonical: readonly string[];
  /** The keys as the caller wrote them, and in their canonical spelling. */
  readonly spellings: readonly string[];
  /** The calls in whose async context this one was made, the innermost first. */
  readonly ancestors: readonly NestedCall[];
  /** The ancestors that had their keys when this call was made. A shutdown may have interrupted them. */
  readonly outers: readonly NestedCall[];
  /** For each spelling, the innermost of the `outers` that has it. */
  readonly lenders: readonly (NestedCall | undefined)[];
  readonly children: NestedCall[] = [];

  constructor(
    readonly process: SimulatedProcess,
    readonly keys: readonly string[],
    readonly terms: AcquireOptions,
    readonly parent: NestedCall | undefined,
    readonly transaction: SimulatedTransaction | undefined,
  ) {
    this.canonical = keys.map(canonicalOf);
    this.spellings = [...new Set([...this.canonical, ...keys])];
    this.ancestors = parent === undefined ? [] : [parent, ...parent.ancestors];
    this.outers = this.ancestors.filter(({ lock }) => lock?.hasKeys === true);
    this.lenders = this.spellings.map((key) => this.outers.find(({ spellings }) => spellings.includes(key)));
    parent?.children.push(this);
  }

  get depth(): number {
    return this.ancestors.length + 1;
  }

  /** The innermost of the `outers`, and its ancestors. Their locks last as long as that call, even if they have ended. */
  get lineage(): readonly NestedCall[] {
    const [outer] = this.outers;
    return outer === undefined ? [] : [outer, ...outer.ancestors];
  }

  /** The outer call that lends all the keys, if a single one does. */
  get soleLender(): NestedCall | undefined {
    return new Set(this.lenders).size === 1 ? this.lenders[0] : undefined;
  }

  get isLost(): boolean {
    return this.lock?.loss !== undefined;
  }

  /** Whether a shutdown has asked the call to stop. It had its keys until now, and could lend them to inner calls. */
  get isInterrupted(): boolean {
    const { lock, process } = this;
    if (lock?.loss?.reason !== 'shutdown') return false;

    return lock.hasKeys || lock.expiresAt >= Math.floor(process.clock.epoch());
  }

  /** Whether the call knows that its keys are gone. A shutdown notifies a holder long before it takes the keys. */
  get hasLostKeys(): boolean {
    return this.isNotified && this.lock?.loss?.reason !== 'shutdown';
  }

  /** Whether the call, or an inner call at any depth, waits or runs. */
  get isBusy(): boolean {
    return this.state === 'waiting' || this.state === 'running' || this.children.some(({ isBusy }) => isBusy);
  }

  /** Whether the call is busy, or an open transaction may keep its lock. */
  get isInUse(): boolean {
    const mayBeKept = this.state === 'ended' && this.transaction?.isOpen === true;
    return mayBeKept || this.isBusy || this.children.some(({ isInUse }) => isInUse);
  }

  /** Whether the call gets all its keys from outer calls, whose locks are not lost. */
  get isSharing(): boolean {
    // A call in a transaction first waits for its turn there, and its outer calls may end meanwhile.
    const canLend = ({ isLost, state }: NestedCall): boolean => !isLost && (!this.transaction || state === 'running');
    return this.lenders.every((lender) => lender !== undefined && canLend(lender));
  }

  toString(): string {
    const { process, id, keys, terms, transaction } = this;
    const inside = transaction === undefined ? '' : `, in ${transaction.name}`;
    return `${process.name} call ${id} (${keys.join()}, permits ${terms.permits}${inside})`;
  }
}

export function otherSpellingsOf(key: string): string[] {
  return key === canonicalOf(key) ? [] : [canonicalOf(key)];
}
