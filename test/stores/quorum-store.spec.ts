import { openQuorumStore } from '../support/quorum-store.js';
import { AGED_TTL, describeLockStore } from './lock-store.js';

describeLockStore(
  'QuorumStore over three servers',
  async () => {
    const { store, nodes } = await openQuorumStore();
    const onAll = async (act: (node: (typeof nodes)[number]) => Promise<unknown>): Promise<void> =>
      void (await Promise.all(nodes.map(act)));
    return {
      store,
      expire: (key) => onAll((node) => node.expire(key)),
      age: (key) => onAll(({ client }) => client.pexpire(`lock:${key}`, AGED_TTL)),
    };
  },
  true,
);
