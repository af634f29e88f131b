import type { LockStore } from '../../lib/locks/engine/store/lock-store.interface.js';
import { eventually } from '../support/eventually.js';

/** What the subscriber of a store has received: the keys for which it was woken, and those that were granted. */
export type Received = (string | { readonly granted: string })[];

/** Opens the subscriber of a store. Messages are added to the returned list. */
export async function openSubscriber(store: LockStore): Promise<Received> {
  const received: Received = [];
  let isOpen = false;
  store.subscribe({
    onWake: (key) => void received.push(key),
    onGranted: (granted) => void received.push({ granted }),
    onOpen: () => (isOpen = true),
    onClosed: () => (isOpen = false),
  });
  await eventually(() => isOpen);
  return received;
}
