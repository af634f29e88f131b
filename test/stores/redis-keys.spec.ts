import { beforeAll, describe, expect, it } from '@jest/globals';
import { LockKeyError } from '../../lib/api/errors/lock-key.error.js';
import { toKey } from '../../lib/locks/options/lock-keys.js';
import { ClusterClientFactory } from '../../lib/locks/stores/redis/cluster/cluster-client-factory.js';
import {
  keyInSlot,
  keyOf,
  keysOf,
  NO_LOCK,
  slotOfKey,
  userKey,
  type KeySpace,
} from '../../lib/locks/stores/redis/redis-keys.js';
import { startRedis } from '../support/redis-server.js';
import { makeRedisStore, openRedisStore } from '../support/redis-store.js';

const USER_KEYS = [
  'order:1',
  '{order}:1',
  'order:{1}',
  'a}b',
  '}',
  'a{b',
  '{',
  '{}',
  '{}{order}',
  'a{}b',
  '{{order}}',
  '}order{',
  '{}}}',
  'a{}b}c',
  '{}ключ}',
  'ключ🔒',
];
const CLIENT_PREFIXES = ['', 'app:', '{app}:', 'app}:', 'app{', '}app{', '{app}x{y'];
const PREFIXES = ['lock:', '', '{lock}:', 'lo}ck:', '{lock'];

/** These tests ask a server in cluster mode for the slot of each key. */
describe('the keys of one lock', () => {
  let slotOf: (key: string) => Promise<unknown>;

  beforeAll(async () => {
    const server = await startRedis({ args: ['--cluster-enabled', 'yes', '--cluster-port', '0'] }).catch(() =>
      startRedis({ args: ['--cluster-enabled', 'yes'] }),
    );
    const { client } = await openRedisStore(server.url);
    slotOf = (key) => client.cluster('KEYSLOT', key);
  });

  it.each(CLIENT_PREFIXES)(
    'are in the slot that the package calculates, if the client has the keyPrefix %j',
    async (clientPrefix) => {
      const apart: string[] = [];
      for (const { keySpace, key } of locks(clientPrefix)) {
        const names = keysOf(keySpace, key, ['key', 'fence', 'queue', 'offers']);
        const slot = slotOfKey(keyOf(keySpace, key, 'key'));
        const slots = await Promise.all([...names, keyInSlot(keySpace, slot)].map(slotOf));
        if (slots.some((other) => other !== slot)) apart.push(keySpace.prefix + key);
      }
      expect(apart).toEqual([]);
    },
  );

  it.each(CLIENT_PREFIXES)('do not belong to another lock too, if the client has the keyPrefix %j', (clientPrefix) => {
    for (const prefix of PREFIXES) {
      const keySpace = { clientPrefix, prefix };
      const names = USER_KEYS.flatMap((key) => keysOf(keySpace, key, ['key', 'fence', 'queue']));
      expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([]);
    }
  });

  it.each(['', '{tag}', '{', 'lock:', '{x}x'])(
    'cannot be used as the key of another lock, with the keyPrefix %j',
    (prefix) => {
      const keySpaces = [
        ...CLIENT_PREFIXES.map((clientPrefix) => ({ clientPrefix, prefix })),
        { clientPrefix: '', prefix: '' },
      ];
      for (const helper of keySpaces.flatMap((keySpace) =>
        USER_KEYS.flatMap((key) => keysOf(keySpace, key, ['fence', 'queue'])),
      )) {
        if (helper.startsWith(prefix)) expect(() => toKey(helper.slice(prefix.length))).toThrow(LockKeyError);
      }
    },
  );

  it.each(CLIENT_PREFIXES)('map back to the user key, if the client has the keyPrefix %j', (clientPrefix) => {
    for (const { keySpace, key } of locks(clientPrefix))
      expect(userKey(keySpace, keyOf(keySpace, key, 'key'))).toBe(key);
  });
});

it.each(['{}', 'app{}:', '{}{app}'])('a Cluster is refused if the client has the keyPrefix %j', (keyPrefix) => {
  const clients = new ClusterClientFactory({
    kind: 'cluster',
    isAppClient: false,
    read: () => ({ keyPrefix }),
    startNodes: [],
  });
  expect(() => makeRedisStore({ clients })).toThrow(
    expect.objectContaining({ code: 'LOCK_OPTIONS', message: expect.stringContaining('empty hash tag') }),
  );
});

function locks(clientPrefix: string): { keySpace: KeySpace; key: string }[] {
  return PREFIXES.flatMap((prefix) =>
    [...USER_KEYS, NO_LOCK].map((key) => ({ keySpace: { clientPrefix, prefix }, key })),
  );
}
