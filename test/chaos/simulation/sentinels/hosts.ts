// Simulated servers and Sentinels. Only their replies are modeled: there is no data, and there are no elections.
import { parseAddress } from '../../../../lib/locks/stores/connection/address.js';
import { Host, refusal, type Client } from './network.js';

export const MASTER_NAME = 'main';

/** A Sentinel marks a peer as down after this long without a reply (`down-after-milliseconds`). */
const DOWN_AFTER_MS = 5_000;

export class Server extends Host {
  isWritable = false;
  /** The epoch in which this server last became the master. */
  promotedIn = 0;

  /** Replies with its address, so that the caller knows who has granted its lock. */
  execute(): unknown {
    return this.isWritable ? this.address : refusal("READONLY You can't write against a read only replica.");
  }
}

export interface Opinion {
  readonly master: Server;
  readonly epoch: number;
}

export class Sentinel extends Host {
  /** A Sentinel never forgets a peer, unless another one takes its address. */
  readonly peers = new Map<string, Sentinel>();
  /** The master that this Sentinel last named to each process, and when. */
  readonly told = new Map<string, Opinion & { readonly at: number }>();
  /** When this Sentinel last adopted another master or epoch. */
  switchedAt = -Infinity;
  /** Whether subscribers miss this Sentinel's `+switch-master` messages, as they do if their sockets die silently. */
  losesAnnouncements = false;
  readonly #subscribers = new WeakSet<Client>();

  constructor(
    address: string,
    public opinion: Opinion,
    private readonly showsEpoch: boolean,
  ) {
    super(address);
  }

  /** Receives the hello that a peer sends every two seconds. Adopts the peer's master if its epoch is greater. */
  hear(peer: Sentinel): void {
    this.peers.set(peer.address, peer);
    if (peer.opinion.epoch > this.opinion.epoch) this.switchTo(peer.opinion);
  }

  switchTo(opinion: Opinion): void {
    this.opinion = opinion;
    this.switchedAt = performance.now();
    if (this.losesAnnouncements) return;

    for (const client of this.clients) {
      if (this.#subscribers.has(client)) client.emit('message', '+switch-master', `${MASTER_NAME} …`);
    }
  }

  execute(command: string, client: Client): unknown {
    switch (command) {
      case 'subscribe +switch-master':
        this.#subscribers.add(client);
        return 1;
      case `sentinel master ${MASTER_NAME}`:
        return this.showsEpoch ? ['config-epoch', String(this.opinion.epoch)] : refusal('NOPERM');
      case `sentinel get-master-addr-by-name ${MASTER_NAME}`:
        this.told.set(client.owner, { ...this.opinion, at: performance.now() });
        return this.opinion.master.address.split(':');
      case `sentinel sentinels ${MASTER_NAME}`:
        return [...this.peers.values()].map((peer) => fieldsOf(peer));
      default:
        return refusal('ERR unknown command');
    }
  }
}

function fieldsOf({ address, state, since }: Sentinel): readonly string[] {
  const { host, port } = parseAddress(address);
  const isDown = state !== 'up' && performance.now() - since > DOWN_AFTER_MS;
  const flags = [...(isDown ? ['s_down'] : []), 'sentinel', ...(state === 'dead' ? ['disconnected'] : [])];
  return ['ip', host, 'port', String(port), 'flags', flags.join(',')];
}
