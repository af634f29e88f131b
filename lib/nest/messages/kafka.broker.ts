/*
 * kafkajs sends no heartbeat while a handler runs. A consumer that is silent for `sessionTimeout` is removed from its
 * group and cannot commit, so its message is delivered again. Checked against `consumer/runner.js` of kafkajs 2.2.4.
 */
import { defer, type Observable } from 'rxjs';
import { nativeClock as clock, type Timer } from '../../engine/time/clock.js';
import type { Broker } from './broker.interface.js';

/** Brokers accept no `sessionTimeout` below 6 s by default. kafkajs drops heartbeats within its `heartbeatInterval`. */
const HEARTBEAT_INTERVAL_MS = 1_000;

/** The replies to a consumer that is no longer a member of its group. */
const REMOVED_FROM_GROUP: readonly unknown[] = ['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION'];

type KafkaError = Error & { readonly type?: string };

/** The part of Nest's `KafkaContext` that is used here. */
interface KafkaContext {
  getHeartbeat?(): (() => unknown) | undefined;
}

/** Returns `undefined` if the message did not arrive by Kafka. */
export function kafkaOf(context: KafkaContext, isSharedEvent: boolean): Broker | undefined {
  const heartbeat = context.getHeartbeat?.();
  return typeof heartbeat === 'function' ? new Kafka(heartbeat, isSharedEvent) : undefined;
}

class Kafka implements Broker {
  /** Outlasts a wait, because many short waits add up. */
  #nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;

  constructor(
    private readonly heartbeat: () => unknown,
    private readonly isSharedEvent: boolean,
  ) {}

  keepMessage(onRecall: (cause: Error) => void): () => void {
    let timer: Timer;
    const schedule = (): void => {
      timer = clock.setTimerAt(this.#nextBeatAt, onDue, 'background');
    };
    const onDue = (): void => {
      this.#nextBeatAt = clock.now() + HEARTBEAT_INTERVAL_MS;
      schedule();
      void this.#beat(onRecall);
    };

    schedule();
    return () => clock.clearTimer(timer);
  }

  async #beat(onRecall: (cause: Error) => void): Promise<void> {
    try {
      await this.heartbeat();
    } catch (thrown) {
      const error = Object(thrown) as KafkaError;
      // The group is probably rebalancing, and stands still until this consumer rejoins. But a second delivery would
      // repeat the other handlers of a shared event, so that one waits on for as long as it can still commit.
      if (!this.isSharedEvent || REMOVED_FROM_GROUP.includes(error.type)) onRecall(error);
    }
  }

  leaveMessage(cause: KafkaError): Observable<never> {
    return defer(async () => {
      throw await retriable(cause);
    });
  }
}

/** Nest would send any other error of a request to its sender, and commit. kafkajs reads `type` to rejoin its group. */
async function retriable(cause: KafkaError): Promise<Error> {
  try {
    // The package is optional. Bundlers need a literal name, and only tolerate a missing package inside `try`.
    const { KafkaRetriableException } = await import('@nestjs/microservices');
    return Object.assign(new KafkaRetriableException(cause.message), { type: cause.type });
  } catch {
    return cause;
  }
}
