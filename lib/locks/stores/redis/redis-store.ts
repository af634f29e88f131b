import { MIN_TTL_MS } from '../../../api/constants.js';
import { kindOf, withKind } from '../../../api/errors/failure-kind.js';
import type { ReleaseOutcome } from '../../../api/interfaces/lock.interface.js';
import type {
  AcquireOutcome,
  AcquireRequest,
  ExitBatch,
  IdentifyRequest,
  LeaseChange,
  LockStore,
  QueueingRequest,
  QuorumMember,
  ReleaseHints,
  RenewOutcome,
  RenewQuantumOutcome,
  RenewQuantumRequest,
  ReplaceOutcome,
  StoredLock,
  WakeListener,
} from '../../engine/store/lock-store.interface.js';
import { permitsPrefixOf } from '../../engine/store/permits.js';
import type { RecordStore } from '../../engine/store/record-store.interface.js';
import type { ClientFactory } from '../connection/client-factory.js';
import { caughtRefusal, notSentFailure } from '../connection/redis-failure.js';
import { runScript } from '../connection/script-command.js';
import { TRIAL_RENEWAL } from '../quorum/quarantine.js';
import { ACQUIRE_OR_QUEUE, encodeAcquireOrQueue, encodeAcquireShared } from '../scripts/acquire-or-queue.script.js';
import { ACQUIRE, encodeAcquire } from '../scripts/acquire.script.js';
import type { LockScript, ScriptArgs } from '../scripts/define-script.js';
import { EXCHANGE_REPORTS } from '../scripts/exchange-reports.script.js';
import { encodeForceRelease, FORCE_RELEASE } from '../scripts/force-release.script.js';
import { decodeIdentify, encodeIdentify, IDENTIFY } from '../scripts/identify.script.js';
import { decodeInspected, INSPECT } from '../scripts/inspect.script.js';
import { NO_OFFER } from '../scripts/queue.lua.js';
import { READ_RECORD } from '../scripts/read-record.script.js';
import { encodeLeaveQueue, encodeRelease, RELEASE } from '../scripts/release.script.js';
import { encodeRemove, REMOVE_RECORD } from '../scripts/remove-record.script.js';
import { encodeRenew, encodeRenewQuantum, RENEW, RENEW_QUANTUM } from '../scripts/renew.script.js';
import { encodeReplace, REPLACE } from '../scripts/replace.script.js';
import { decodeReserve, encodeReserve, RESERVE } from '../scripts/reserve.script.js';
import { TRIAL } from '../scripts/trial.script.js';
import { encodeWrite, WRITE_RECORD } from '../scripts/write-record.script.js';
import { AclCheck } from './acl-check.js';
import { ClusterClientFactory } from './cluster/cluster-client-factory.js';
import { ClusterTopology } from './cluster/cluster-topology.js';
import { EndpointWatcher } from './endpoint-watcher.js';
import { EvictionCheck, type EvictionListener } from './eviction-check.js';
import type { ChangeListener } from './greeter.js';
import { KeyScanner } from './key-scanner.js';
import { giveUpsInRedis } from './redis-give-ups.js';
import { keyOf, keysOf, lockSearch, markerOf, NO_LOCK, recordSearch, slotOfKey, type KeySpace } from './redis-keys.js';
import { RedisSubscriber } from './redis-subscriber.js';
import type { RefusalListener } from './refusal-reports.js';
import { RefusalWatch } from './refusal-watch.js';
import { ReplicaWait, type Confirmation } from './replica-wait.js';
import { ServerMonitor, type OutageListener } from './server-monitor.js';
import { SingleServerTopology, type Topology } from './topology.js';

export interface RedisStoreInit extends OutageListener, RefusalListener, EvictionListener {
  /** Creates the connections to one server, or to the nodes of a Cluster. */
  readonly clients: ClientFactory | ClusterClientFactory;
  readonly keyPrefix: string;
  /** Milliseconds that one command may take. Default: a second, or more if the measured round trip needs it. */
  readonly commandTimeout?: number | undefined;
  /** Milliseconds after which the addresses and the login are checked again. Default: 25 s. */
  readonly recheckAfter?: number;
  /** Milliseconds after which the ACL permissions are checked again. Default: 10 minutes. */
  readonly recheckAclAfter?: number;
  /** How many replicas must have a lock before it counts. Default: 0. Not for a Cluster. */
  readonly minReplicas?: number | undefined;
  /** Whether the server is part of a quorum, and so only grants locks once it has a node ID. Default: `false`. */
  readonly isOfQuorum?: boolean;
}

/**
 * Stores locks on one Redis server or on a Cluster. Each operation on a lock is one Lua script, so it is atomic.
 *
 * The store owns its connections. The topology picks the one for a key, and the subscriber receives the wake-ups.
 */
export class RedisStore implements LockStore {
  readonly isShareable = true;
  readonly records: RecordStore = {
    read: (key) => this.#send(READ_RECORD, key, []),
    write: (write) => this.#send(WRITE_RECORD, write.key, encodeWrite(write)),
    remove: (key, defaultMs) => this.#send(REMOVE_RECORD, key, encodeRemove(defaultMs)),
    scan: () => this.#scanner.scan(recordSearch(this.#keySpace)),
  };
  readonly giveUps = giveUpsInRedis((script, key, args) => this.#send(script, key, args));
  readonly #topology: Topology;
  readonly #subscriber: RedisSubscriber;
  readonly #aclCheck: AclCheck;
  readonly #endpointWatcher: EndpointWatcher;
  readonly #scanner: KeyScanner;
  readonly #replicaWait: ReplicaWait | undefined;
  readonly #keySpace: KeySpace;
  readonly #monitor: ServerMonitor;
  /** Only created if there is an `onRefusal` listener, because it sends extra commands to test the server. */
  readonly #refusals: RefusalWatch | undefined;
  /** The key in which a quorum server stores its node ID. Undefined if the server is not part of a quorum. */
  readonly #marker: string | undefined;
  /** Whether the last call of `identify()` found the server without a node ID. */
  #lacksNodeId = false;
  #onReconnect: () => void = () => undefined;
  #onServerChange: ChangeListener['onChange'] | undefined;
  #onEmpty: () => void = () => undefined;

  constructor(init: RedisStoreInit) {
    const { clients, keyPrefix, commandTimeout, recheckAfter, minReplicas = 0 } = init;
    const { options } = clients;
    const keySpace = { clientPrefix: options.keyPrefix, prefix: keyPrefix };

    const marker = init.isOfQuorum === true ? markerOf(keySpace) : undefined;
    const monitor = new ServerMonitor(init);
    const evictionCheck = new EvictionCheck(init, options.enableReadyCheck);
    const onOpen = (): void => {
      this.#subscriber.check();
      this.#onReconnect();
    };
    const changeListenerFor = (address: string): ChangeListener | undefined => this.#changeListenerFor(address);
    const shared = { keySpace, commandTimeout, monitor, evictionCheck, marker, onOpen, changeListenerFor };

    const isCluster = clients instanceof ClusterClientFactory;
    const topology = isCluster ? new ClusterTopology(shared, clients) : new SingleServerTopology(shared, clients);
    this.#topology = topology;
    this.#subscriber = new RedisSubscriber({ ...shared, topology, database: isCluster ? undefined : () => options.db });
    this.#keySpace = keySpace;
    this.#monitor = monitor;
    this.#marker = marker;
    this.#aclCheck = new AclCheck(init.recheckAclAfter);
    this.#endpointWatcher = new EndpointWatcher({ topology, keySpace, evictionCheck, interval: recheckAfter });
    this.#scanner = new KeyScanner(topology, keySpace);
    if (minReplicas > 0) this.#replicaWait = new ReplicaWait(minReplicas, () => topology.effectiveTimeout);
    if (init.onRefusal !== undefined) this.#refusals = this.#watchRefusals(init);
  }

  /** The last known outage or refusal that keeps one of this store's servers from granting locks. */
  get trouble(): Error | undefined {
    return this.#monitor.outage ?? this.#refusals?.reason;
  }

  get commandTimeout(): number {
    return this.#topology.effectiveTimeout;
  }

  acquire(request: AcquireRequest): Promise<AcquireOutcome> {
    const isShared = permitsPrefixOf(request.value) !== '';
    if (isShared) return this.#sendAttempt(ACQUIRE_OR_QUEUE, request, encodeAcquireShared(request));

    return this.#sendAttempt(ACQUIRE, request, encodeAcquire(request));
  }

  reserve(keys: readonly string[], value: string): Promise<string | null> | undefined {
    const redisKeys = keys.map((key) => keyOf(this.#keySpace, key, 'key'));
    const spansSlots = this.#topology instanceof ClusterTopology && new Set(redisKeys.map(slotOfKey)).size > 1;
    if (spansSlots) return undefined;

    const decode = (reply: unknown): string | null => decodeReserve(reply, keys);
    const call = { script: RESERVE, keys: redisKeys, args: encodeReserve(value), decode };
    return this.#topology.runOn(keys[0] ?? '', (connection) => runScript(connection, call));
  }

  acquireOrQueue(request: QueueingRequest): Promise<AcquireOutcome> {
    // With `minReplicas`, ask for a wake-up instead of having Redis hand the lock over. Events then report `woken`.
    const offer = this.#subscriber.offerOf(
      this.#replicaWait === undefined ? request : { ...request, offer: undefined },
    );
    // One quorum server alone cannot hand the lock over to a waiting process, so it is sent no value to hand over.
    const args = encodeAcquireOrQueue(request, this.#subscriber.channel, this.#marker === undefined ? offer : NO_OFFER);
    return this.#sendAttempt(ACQUIRE_OR_QUEUE, request, args);
  }

  renewQuantum(request: RenewQuantumRequest): Promise<RenewQuantumOutcome> {
    const args = encodeRenewQuantum(request, this.#subscriber.channel);
    return this.#send(RENEW_QUANTUM, request.key, args, this.#replicaWait?.newConfirmation(request.ttl));
  }

  async leaveQueue(key: string, value = ''): Promise<void> {
    await this.#send(RELEASE, key, encodeLeaveQueue(this.#subscriber.channel, value));
  }

  onReconnect(listener: () => void): void {
    this.#onReconnect = listener;
  }

  onServerChange(listener: ChangeListener['onChange']): void {
    this.#onServerChange = listener;
  }

  graceEndsIn(key: string): number {
    return this.#topology.graceEndsIn(key);
  }

  onEmpty(listener: () => void): void {
    this.#onEmpty = listener;
  }

  subscribe(listener: WakeListener): void {
    this.#subscriber.subscribe(listener);
  }

  renew(key: string, value: string, ttl: number, shortens = false): Promise<RenewOutcome> {
    const renewing = this.#send(RENEW, key, encodeRenew(value, ttl, shortens));
    renewing.catch((failure: unknown) => this.#refusals?.noteFailure(key, failure));
    return renewing;
  }

  makeRoomFor(ttl: number): Promise<void> | undefined {
    return this.#replicaWait?.makeRoomFor(ttl);
  }

  replace(key: string, from: string, value: string, change: LeaseChange): Promise<ReplaceOutcome> {
    // Only a call that redeems a ticket gives a caller a lock, so only that call waits for replicas. It is recognized
    // by a `minTtl` that is long enough for a lease. The other calls just write a ticket.
    const isRedemption = 'minTtl' in change && change.minTtl >= MIN_TTL_MS;
    const confirmation = isRedemption ? this.#replicaWait?.newConfirmation<ReplaceOutcome>(change.minTtl) : undefined;
    return this.#send(REPLACE, key, encodeReplace(from, value, change), confirmation);
  }

  release(key: string, value: string, keepFor: number, hints?: ReleaseHints): Promise<ReleaseOutcome> {
    return this.#send(RELEASE, key, encodeRelease(value, keepFor, hints));
  }

  exchangeReports(processId: string, text: string): Promise<ReadonlyMap<string, string>> {
    return this.#send(EXCHANGE_REPORTS, NO_LOCK, [processId, text]);
  }

  inspect(key: string): Promise<StoredLock | null> {
    const decode = (reply: unknown, isResent: boolean): StoredLock | null => {
      if (typeof reply === 'string') this.#refusals?.noteFailure(key, caughtRefusal(reply));
      return INSPECT.decode(reply, isResent);
    };
    return this.#send({ ...INSPECT, decode }, key, []);
  }

  inspectAll(keys: readonly string[]): Promise<readonly (StoredLock | null)[]> {
    // A key with data of another type must not fail the whole list.
    const script = { ...INSPECT, decode: decodeInspected };
    return Promise.all(keys.map((key) => this.#send(script, key, [])));
  }

  scan(prefix: string): AsyncGenerator<readonly string[], void, undefined> {
    return this.#scanner.scan(lockSearch(this.#keySpace, prefix));
  }

  forceRelease(key: string, value?: string): Promise<boolean> {
    return this.#send(FORCE_RELEASE, key, encodeForceRelease(this.#subscriber.broadcastChannel, value));
  }

  async identify(request: IdentifyRequest): Promise<QuorumMember | null> {
    const keys = [markerOf(this.#keySpace)];
    const call = { script: IDENTIFY, keys, args: encodeIdentify(request), decode: decodeIdentify };
    const identifying = this.#topology.runOn(NO_LOCK, (connection) => runScript(connection, call));
    identifying.catch((failure: unknown) => this.#refusals?.noteFailure(NO_LOCK, failure));
    const member = await identifying;

    // A server that has just got a node ID may be in quarantine. Check now, so that even an idle process reports that.
    if (this.#lacksNodeId && member !== null) this.checkQuarantine().catch(() => undefined);
    this.#lacksNodeId = member === null;
    return member;
  }

  async checkQuarantine(): Promise<void> {
    if (this.#marker !== undefined) await this.renew(NO_LOCK, TRIAL_RENEWAL.value, TRIAL_RENEWAL.ttl);
  }

  async checkGrants(): Promise<void> {
    if (this.#monitor.outage === undefined) await this.#refusals?.retry();

    const { trouble } = this;
    if (trouble !== undefined) throw withKind(kindOf(trouble), notSentFailure(trouble.message));
  }

  open(): void {
    this.#topology.open();
  }

  beginExit(): readonly ExitBatch[] {
    return this.#topology.beginExit();
  }

  async close(): Promise<void> {
    this.#aclCheck.stop();
    this.#refusals?.stop();
    this.#endpointWatcher.stop();
    this.#scanner.close();
    await this.#topology.close();
    this.#subscriber.close();
  }

  #changeListenerFor(address: string): ChangeListener | undefined {
    const onChange = this.#onServerChange;
    if (onChange === undefined) return undefined;

    return {
      onChange,
      broadcastChannel: this.#subscriber.broadcastChannel,
      concerns: (key) => this.#topology.addressOf(key) === address,
      send: (script, key, args) => this.#send(script, key, args),
      runOn: (key, call) => this.#topology.runOn(key, (connection) => runScript(connection, call)),
    };
  }

  #watchRefusals(listener: RefusalListener): RefusalWatch {
    const onRefusal = (reason: Error | undefined): void => {
      listener.onRefusal?.(reason);
      // The server accepts locks again, so check the subscription too: Redis 8.8 refuses SUBSCRIBE with full memory.
      if (reason === undefined) this.#subscriber.check();
    };

    return new RefusalWatch({
      listener: { ...listener, onRefusal },
      addressOf: (key) => this.#topology.addressOf(key),
      sendTrial: (key) => this.#sendConfirmed(TRIAL, { key }, []),
      checkQuarantine: () => this.checkQuarantine(),
      onEmpty: () => this.#onEmpty(),
    });
  }

  #sendAttempt(script: LockScript<AcquireOutcome>, request: AcquireRequest, args: ScriptArgs): Promise<AcquireOutcome> {
    this.#subscriber.retryIfRefused();

    const attempt = this.#sendConfirmed(script, request, args);
    this.#refusals?.watchAttempt(request.key, attempt);
    return attempt;
  }

  /** Sends a script that may acquire a lock. The lock only counts once the ACL check and the replicas confirm it. */
  #sendConfirmed<T extends Pick<AcquireOutcome, 'status'>>(
    script: LockScript<T>,
    { key, ttl, mayLinger }: Pick<AcquireRequest, 'key' | 'mayLinger'> & { readonly ttl?: number },
    args: ScriptArgs,
  ): Promise<T> {
    const keys = keysOf(this.#keySpace, key, script.keys, this.#marker);
    const confirmation = this.#replicaWait?.newConfirmation<T>(ttl);
    const call = { script, keys, args, decode: script.decode, mayLinger, onSent: confirmation?.onSent };

    const acquiring = this.#topology.runOn(key, (connection) => {
      const checking = this.#aclCheck.check(connection, keys);
      const running = runScript(connection, call);
      return checking === undefined ? running : Promise.all([running, checking]).then(([outcome]) => outcome);
    });

    return confirmation === undefined ? acquiring : confirmation.confirm(acquiring);
  }

  /** Runs a script for one lock. A sharding proxy routes a command by its first key, so locks are not batched. */
  #send<T>(script: LockScript<T>, key: string, args: ScriptArgs, confirmation?: Confirmation<T>): Promise<T> {
    this.#subscriber.retryIfRefused();

    const keys = keysOf(this.#keySpace, key, script.keys, this.#marker);
    const call = { script, keys, args, decode: script.decode, onSent: confirmation?.onSent };
    const running = this.#topology.runOn(key, (connection) => runScript(connection, call));
    return confirmation === undefined ? running : confirmation.confirm(running);
  }
}
