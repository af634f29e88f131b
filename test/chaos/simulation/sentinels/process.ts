import type { Redis } from 'ioredis';
import { formatAddress, parseAddress, type Address } from '../../../../lib/locks/stores/connection/address.js';
import { Connection } from '../../../../lib/locks/stores/connection/connection.js';
import { runCommand } from '../../../../lib/locks/stores/connection/script-command.js';
import { SentinelResolver } from '../../../../lib/locks/stores/connection/sentinel-resolver.js';
import type { CreateClient } from '../../../../lib/locks/stores/connection/session.js';
import { MASTER_NAME, type Server } from './hosts.js';
import { Client } from './network.js';
import type { World } from './world.js';

/** An app process with the real resolver and `Connection`. A "lock" is one command, whose reply names the server. */
export class Process {
  /** Called when the process disconnects from a server that has granted it locks. */
  onLeave: (server: Server) => void = () => undefined;
  /** Called at the moment at which a caller gets its lock. */
  onGrant: (server: Server) => void = () => undefined;
  failedAt = -Infinity;
  readonly #connection: Connection;

  constructor(
    private readonly world: World,
    readonly name: string,
  ) {
    const dial: CreateClient = async (_session, target) => {
      const host = world.resolve(formatAddress(target as Address));
      return new Client(host, name, world.dice.between(1, 20) + (host?.distance ?? 0)) as unknown as Redis;
    };
    const resolver = new SentinelResolver({ name: MASTER_NAME, sentinels: world.seeds.map(parseAddress) }, dial, dial);

    this.#connection = new Connection({
      createClient: (session) => resolver.createClient(session),
      handshake: (client) => client.call('write'),
      isBackground: true,
      onOpen: (isNewSession) => (isNewSession ? this.#watch() : undefined),
    });
    this.#connection.open();
  }

  get server(): Server | undefined {
    return this.client?.host as Server | undefined;
  }

  /** Resolves with the address of the server that has granted the lock, or with undefined. */
  async lock(): Promise<string | undefined> {
    const reply = runCommand(this.#connection, (client) => client.call('write'));
    const address = await reply.then(String, () => undefined);

    if (address === undefined) this.failedAt = performance.now();
    else this.onGrant(this.world.resolve(address) as Server);
    return address;
  }

  /** Switches to a new connection. In a real process, slow replies and the `EndpointWatcher` cause this. */
  redial(): void {
    this.#connection.reconnect();
  }

  stop(): void {
    this.onLeave = () => undefined;
    this.#connection.closeNow();
  }

  get client(): Client | undefined {
    return this.#connection.session?.client as Client | undefined;
  }

  #watch(): void {
    const [client, server] = [this.client, this.server as Server];
    this.world.log(`${this.name} connects to ${server.address}`);

    client?.on('left', () => {
      const hasOnlyRedialed = this.client !== client && this.server === server;
      if (!hasOnlyRedialed) this.onLeave(server);
    });
  }
}
