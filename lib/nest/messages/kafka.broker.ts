/*
 * kafkajs sends no heartbeat while a handler runs. A consumer that is silent for `sessionTimeout` is removed from its
 * group and cannot commit, so its message is delivered again. Checked against `consumer/runner.js` of kafkajs 2.2.4.
 */
import { defer, type Observable } from 'rxjs';
import { nativeClock as clock, type Timer } from '../../engine/time/clock.js';
import type { Broker } from './broker.interface.js';
import { rpcServers } from './rpc-servers.js';

/** Brokers accept no `sessionTimeout` below 6 s by default. kafkajs drops heartbeats within its `heartbeatInterval`. */
const HEARTBEAT_INTERVAL_MS = 1_000;

/** Only an error that the broker has sent has a `type`. */
type KafkaError = Error & { readonly type?: string; readonly retriable?: boolean };

/** The part of Nest's `KafkaContext` that is used here. */
interface KafkaContext {
  getHeartbeat(): () => unknown;
  getConsumer(): { commitOffsets(offsets: object[]): Promise<void> };
  getTopic(): string;
  getPartition(): number;
  getMessage(): { readonly offset: string };
}

/** Returns `undefined` if the message did not arrive by Kafka. */
export function kafkaOf(context: Partial<KafkaContext>): Broker | undefined {
  return typeof context.getHeartbeat?.() === 'function' ? new Kafka(context as KafkaContext) : undefined;
}

class Kafka implements Broker {
  /** The one commit of this class. kafkajs retries it, and after a later commit it would move the offset back. */
  pending: Promise<boolean> | undefined;

  /** Outlasts a wait, because many short waits add up. */
  #nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;
  /** Only set during a wait. */
  #timer: Timer;

  constructor(private readonly context: KafkaContext) {}

  keepMessage(onRecall: (cause: Error) => void): () => void {
    this.#scheduleBeat(onRecall);
    return () => {
      clock.clearTimer(this.#timer);
      this.#timer = undefined;
    };
  }

  #scheduleBeat(onRecall: (cause: Error) => void): void {
    this.#timer = clock.setTimerAt(this.#nextBeatAt, () => void this.#beat(onRecall), 'background');
  }

  async #beat(onRecall: (cause: Error) => void): Promise<void> {
    this.#nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;
    this.#scheduleBeat(onRecall);

    try {
      await this.context.getHeartbeat()();
    } catch (thrown) {
      const error = Object(thrown) as KafkaError;
      const isWaiting = this.#timer !== undefined;
      if (isWaiting && !(await this.#tryKeepAfter(error))) onRecall(error);
    }
  }

  /** A message is kept for as long as the consumer can commit it, because a second delivery repeats other work too. */
  async #tryKeepAfter({ type, retriable }: KafkaError): Promise<boolean> {
    // kafkajs calls this error retriable, but only finds the new coordinator when it rejoins.
    if (type === 'NOT_COORDINATOR_FOR_GROUP') return false;
    // After a passing fault, such as a broken connection, the next heartbeat will tell.
    if (type !== 'REBALANCE_IN_PROGRESS') return retriable === true;

    // Kafka's `GroupCoordinator` accepts commits until the rebalance times out. Other brokers, such as the mock of
    // librdkafka, refuse them.
    return commitsAutomatically() ? (this.pending ??= this.#tryCommitEarlierMessages()) : true;
  }

  /** kafkajs has just done the same, unless this is its first message. A new group would then go on at the topic's end. */
  async #tryCommitEarlierMessages(): Promise<boolean> {
    const { context } = this;
    try {
      const { offset } = context.getMessage();
      await context
        .getConsumer()
        .commitOffsets([{ topic: context.getTopic(), partition: context.getPartition(), offset }]);
      return true;
    } catch {
      return false;
    }
  }

  leaveMessage(cause: KafkaError): Observable<never> {
    return defer(async () => {
      throw await toRetriable(cause);
    });
  }
}

/** If the app may manage its offsets itself, they are left alone. */
function commitsAutomatically(): boolean {
  const servers = rpcServers();
  return servers.length > 0 && servers.every(({ options }) => options?.run?.autoCommit ?? true);
}

/** Nest would send any other error of a request to its sender, and commit. kafkajs reads `type` to rejoin its group. */
async function toRetriable(cause: KafkaError): Promise<Error> {
  try {
    // The package is optional. Bundlers need a literal name, and only tolerate a missing package inside `try`.
    const { KafkaRetriableException } = await import('@nestjs/microservices');
    return Object.assign(new KafkaRetriableException(cause.message), { type: cause.type });
  } catch {
    return cause;
  }
}
