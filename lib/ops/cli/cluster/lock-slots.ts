import { keyInSlot, keyOf, slotOfKey, type KeySpace } from '../../../locks/stores/redis/redis-keys.js';

const ALL_SLOTS = Array.from({ length: 16_384 }, (_, slot) => slot);

/** The slots in which the locks and jobs of a key space can be. */
export interface LockSlots {
  /** In ascending order. */
  readonly slots: readonly number[];
  /** A key in one of those slots, which the ACL of the module allows. */
  readonly keyIn: (slot: number) => string;
}

/** All slots, unless a hash tag in the prefixes puts each key into the same one. */
export function lockSlotsOf(space: KeySpace): LockSlots {
  // Without a hash tag, two names that only differ like these never share a slot, because the hash is a CRC.
  const [one, other] = [keyOf(space, 'a', 'offers'), keyOf(space, 'b', 'offers')];
  if (slotOfKey(one) === slotOfKey(other)) return { slots: [slotOfKey(one)], keyIn: () => one };

  return { slots: ALL_SLOTS, keyIn: (slot) => keyInSlot(space, slot) };
}
