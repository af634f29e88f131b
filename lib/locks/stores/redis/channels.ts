import { uniqueBytes } from '../../../util/crypto.js';
import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import { toStoreFailure } from '../connection/redis-failure.js';
import { CLUSTER_INBOX } from '../scripts/queue.lua.js';
import { keyOf, slotOfKey, type KeySpace } from './redis-keys.js';

/*
 * The names of the pub/sub channels. Some servers, such as ElastiCache Serverless, hash channels to slots like keys. A
 * script may then only publish in the slot of its keys, and one SUBSCRIBE may have to stay within one slot. Wake-ups
 * only work there if a hash tag in the prefixes puts all locks and channels into the same slot.
 */

/** The error with which some servers, such as ElastiCache Serverless, refuse a channel in another slot. */
const OTHER_SLOT = /\bCROSSSLOT\b|\bhash to the same slot\b/u;

/**
 * The start of all channel names. It includes the client's prefix, which ioredis does not add to channels, and the
 * database, because all databases of a server share their channels.
 *
 * @param database - undefined on a Cluster.
 */
export function channelPrefixOf({ clientPrefix, prefix }: KeySpace, database: number | undefined): string {
  return clientPrefix + prefix + (database === undefined ? CLUSTER_INBOX : `inbox:${database}:`);
}

/** The channel on which all processes are notified of force-released locks. */
export function broadcastChannelOf(channelPrefix: string): string {
  return `${channelPrefix}news`;
}

/**
 * Creates a random channel name for one process. Some servers refuse to publish outside a script's slot. The test ping
 * with `pingKey` must reveal that, so a name that happens to be in the slot of `pingKey` is generated once more.
 */
export function createInbox(channelPrefix: string, keySpace: KeySpace, pingKey: string): string {
  const inbox = channelPrefix + randomName();
  const sharesSlot = slotOfKey(inbox) === slotOfKey(keyOf(keySpace, pingKey, 'key'));
  return sharesSlot ? channelPrefix + randomName() : inbox;
}

export function randomName(): string {
  return uniqueBytes(9).toString('base64url');
}

/** Whether this error says that a server has refused SUBSCRIBE or PUBLISH because of the slot of a channel. */
export function isSlotRefusal({ message }: Error): boolean {
  return OTHER_SLOT.test(message);
}

/**
 * Like `toStoreFailure()`, for an error from SUBSCRIBE or the test ping. The usual CROSSSLOT advice, to connect as a
 * Cluster, would mislead here. The message still says CROSSSLOT, because the logger and the CLI pick advice by it.
 */
export function toWakeUpFailure(error: unknown): StoreFailure {
  const failure = toStoreFailure(error);
  if (!isSlotRefusal(failure)) return failure;

  const message = 'the server requires a lock and its channels to be in the same slot (CROSSSLOT)';
  return new StoreFailure(message, { transient: false, applied: 'no', publicMessage: message, cause: failure.cause });
}
