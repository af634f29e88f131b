import { collectGarbage, HEAP_LIMIT, memoryUse, type MemoryUse } from './heap.js';

/** How much of the free heap a share may take. Objects of an awkward size need half as much again in V8's pages. */
const SHARE_OF_FREE_HEAP = 0.25;

/** A share counts as nearly full from this level on. The gap to 1 keeps garbage collections apart. */
const NEARLY_FULL = 0.75;

/** Up to this size of the heap, a full garbage collection is short. */
const SMALL_HEAP_BYTES = 256 * 2 ** 20;

/**
 * Limits the memory of a group of calls whose sizes are unknown. While the group has members, the process may grow by a
 * part of the heap that was free when the first one came. So data that the app already had does not count against them.
 * Buffers do count, because they can fill the machine instead.
 */
export class HeapShare {
  #members = 0;
  /** The lowest use that was seen since the group was last empty. */
  #lowest: MemoryUse = { heap: 0, external: 0 };
  /** How many members there were when a collection left the share nearly full. */
  #membersWhenFull = Infinity;

  /** With `hasReserve`, another share takes the calls that this one refuses. So a refusal is not worth a long pause. */
  constructor(private readonly init = { hasReserve: false }) {}

  /** Adds a member if there is room, which an empty share always has. The member has to call `leave()`. */
  tryJoin(): boolean {
    if (this.#members === 0) this.#lowest = memoryUse();
    else if (!this.#hasRoom()) return false;

    this.#members += 1;
    return true;
  }

  readonly leave = (): void => {
    this.#members -= 1;
    if (this.#members < this.#membersWhenFull * NEARLY_FULL) this.#membersWhenFull = Infinity;
  };

  #hasRoom(): boolean {
    const level = this.#measure();
    if (level < NEARLY_FULL) this.#membersWhenFull = Infinity;
    if (level < 1) return true;
    if (this.#membersWhenFull !== Infinity) return false;

    // The growth may be garbage.
    if (this.#hasRoomWithout('young')) return true;
    const mayPause = !this.init.hasReserve || memoryUse().heap <= SMALL_HEAP_BYTES;
    if (mayPause && this.#hasRoomWithout('all')) return true;

    this.#membersWhenFull = this.#members;
    return false;
  }

  #hasRoomWithout(garbage: 'young' | 'all'): boolean {
    collectGarbage(garbage);
    return this.#measure() < NEARLY_FULL;
  }

  /** Returns 0 if the process has not grown, and 1 if it has grown by the whole share. */
  #measure(): number {
    const { heap, external } = memoryUse();
    const lowest = { heap: Math.min(heap, this.#lowest.heap), external: Math.min(external, this.#lowest.external) };
    this.#lowest = lowest;

    const share = (HEAP_LIMIT - lowest.heap) * SHARE_OF_FREE_HEAP;
    return share > 0 ? (heap - lowest.heap + external - lowest.external) / share : Infinity;
  }
}
