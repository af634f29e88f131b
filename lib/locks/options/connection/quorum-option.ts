import type { RedisLockOptionsError } from '../../../api/errors/redis-lock-options.error.js';
import { IF_LOCKS_MOVE } from '../../../api/errors/remedies.js';
import { printAddress } from '../../../util/print-address.js';
import type { QuorumEndpoint, RedisEndpoint } from '../../stores/connection/endpoint.js';
import { wrongOption, type Wording } from '../option-rules.js';
import { addressesOf } from './same-server.js';

/** With fewer servers, the loss of one would be the loss of the majority. */
const MIN_SERVERS = 3;

/**
 * Checks the servers of a quorum, as far as possible without connecting.
 *
 * @throws {RedisLockOptionsError} when the number of servers is even or less than 3, one is a Cluster, or two are the
 *   same.
 */
export function toQuorum(nodes: readonly RedisEndpoint[]): QuorumEndpoint {
  checkCount(nodes.length);
  if (nodes.some(({ kind }) => kind === 'cluster')) {
    throw quorumError('with a Cluster in it', 'a Cluster is not a single server; pass independent servers');
  }
  checkDistinct(nodes);

  return { kind: 'quorum', nodes };
}

function checkCount(count: number): void {
  if (count < MIN_SERVERS) {
    const remedy =
      `a quorum needs at least ${MIN_SERVERS} independent servers, so that one of them may fail; ` +
      `pass ${MIN_SERVERS} or 5`;
    throw quorumError(`of ${count}`, {
      module: `${remedy}, or one connection without an array. ${IF_LOCKS_MOVE}`,
      cli: `${remedy}, or one URL without --quorum. ${IF_LOCKS_MOVE}`,
    });
  }

  if (count % 2 === 0) {
    const remedy = `${count} servers tolerate no more failures than ${count - 1}; pass ${count - 1} or ${count + 1}`;
    throw quorumError(`of ${count}`, `${remedy}. ${IF_LOCKS_MOVE}`);
  }
}

function checkDistinct(nodes: readonly RedisEndpoint[]): void {
  const indexByAddress = new Map<string, number>();

  for (const [index, node] of nodes.entries()) {
    for (const address of addressesOf(node)) {
      const first = indexByAddress.get(address) ?? index;
      if (first !== index) {
        const remedy =
          'a server must not count twice towards the majority; pass independent servers, not several databases of one';
        throw quorumError(
          `whose connections ${first} and ${index} lead to the same server (${printAddress(address)})`,
          remedy,
        );
      }
      indexByAddress.set(address, index);
    }
  }
}

function quorumError(what: string, remedy: Wording): RedisLockOptionsError {
  return wrongOption('connection', { module: `an array ${what}`, cli: `a list ${what}` }, remedy);
}
