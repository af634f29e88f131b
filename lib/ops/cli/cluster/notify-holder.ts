import { clientFactoryFor } from '../../../locks/stores/connection/client-factory.js';
import { broadcastChannelOf, channelPrefixOf } from '../../../locks/stores/redis/channels.js';
import { keyOf } from '../../../locks/stores/redis/redis-keys.js';
import { FORCE_RELEASED } from '../../../locks/stores/scripts/lock-format.js';
import { Probe } from '../probe.js';
import type { Target } from '../target.js';

/** Scripts may publish even where a proxy denies `PUBLISH` itself. */
const PUBLISH = "return redis.pcall('PUBLISH', ARGV[1], ARGV[2])";

/**
 * Repeats the message of a forced release for processes that connect to a Cluster. They listen on another channel than
 * those of a single server, and a server that is used alone may be a node of their Cluster. Never rejects.
 */
export async function notifyHolderOnCluster(target: Target, key: string, value: string): Promise<void> {
  const { endpoint, keyPrefix, asCluster } = target;
  if (asCluster === undefined || endpoint.kind !== 'server') return;

  const clients = clientFactoryFor(endpoint);
  const space = { clientPrefix: clients.options.keyPrefix, prefix: keyPrefix };
  const storedKey = keyOf(space, key, 'key');
  const channel = broadcastChannelOf(channelPrefixOf(space, undefined));
  const message = FORCE_RELEASED + value + FORCE_RELEASED + storedKey;

  await new Probe({ clients, space, key }).sendOptional((client) =>
    client.eval(PUBLISH, 1, storedKey, channel, message),
  );
}
