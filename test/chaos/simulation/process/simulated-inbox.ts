import type { WakeListener } from '../../../../lib/locks/engine/store/lock-store.interface.js';
import type { Message, SimulatedRedis } from '../redis/simulated-redis.js';
import { Pipe } from './pipe.js';
import type { LinkInit } from './simulated-link.js';

const RETRY_MS = 50;
const RETRY_CAP_MS = 2_000;
/** Chance that a process on a Cluster subscribes on the node that stores the locks. */
const SAME_NODE_CHANCE = 0.5;
/** How late the second copy of a message may arrive. */
const LATE_COPY_MS = 4_000;

/** The answer to SUBSCRIBE. After an `error`, the process tries again. `refused` is final. */
type Answer = 'subscribed' | 'refused' | 'error';

/** A process's subscriber connection. It reconnects after a break, but misses the messages sent in between. */
export class SimulatedInbox {
  #init: LinkInit;
  readonly #listener: WakeListener;
  readonly #isRefused: boolean;
  #pipe: Pipe;
  #unsubscribe: () => void = () => undefined;
  #state: 'opening' | 'open' | 'refused' | 'closed' = 'opening';
  /** The number of errors in a row. */
  #errors = 0;

  constructor(init: LinkInit, listener: WakeListener) {
    this.#init = init;
    this.#listener = listener;
    this.#isRefused = init.random() < init.weather().inboxRefusals;
    this.#pipe = this.#newPipe();
    this.#connect();
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isRefused(): boolean {
    return this.#state === 'refused';
  }

  /** The connection breaks. The server may notice before or after the client. */
  cut(): void {
    const { process, time, random, log } = this.#init;
    if (this.#pipe.isCut || this.#state === 'refused') return;
    log?.(process.name, 'inbox cut');
    this.#pipe.cut();
    time.setTimer(random() * 200, this.#unsubscribe);
    this.#unsubscribe = () => undefined;
    time.setTimer(random() * 100, () => process.post('io', () => this.#onClose()));
  }

  moveTo(server: SimulatedRedis): void {
    this.#init = { ...this.#init, server };
    this.cut();
  }

  /** The connection stays open, but stops delivering messages. Neither side notices. */
  fallSilent(): void {
    const { process, log } = this.#init;
    if (this.#state !== 'open') return;
    log?.(process.name, 'inbox silent');
    this.#pipe.silence = 'back';
  }

  /** Closes the connection without reconnecting. */
  close(): void {
    this.#pipe.cut();
    this.#state = 'closed';
    this.#unsubscribe();
  }

  #connect(): void {
    const { process, server, isCutOff } = this.#init;
    if (this.#state === 'closed') return;
    const pipe = (this.#pipe = this.#newPipe());
    if (!server.isUp || isCutOff?.() === true) return this.#retry(RETRY_MS);
    pipe.toServer(() => {
      if (pipe.isCut) return;
      const answer = this.#answer();
      if (answer === 'subscribed') this.#subscribe(pipe);
      pipe.toClient(() => process.post('io', () => this.#onAnswer(pipe, answer)));
    });
    // If the server stops before it replies to SUBSCRIBE, this timeout leads to a new attempt.
    process.time.setTimer(2_000, () => {
      if (this.#state === 'opening' && this.#pipe === pipe) this.cut();
    });
  }

  #answer(): Answer {
    const { random, weather } = this.#init;
    if (this.#isRefused) return 'refused';
    return random() < weather().inboxErrors ? 'error' : 'subscribed';
  }

  #subscribe(pipe: Pipe): void {
    const { server, channel, isOneServer, random } = this.#init;
    const where = isOneServer || random() < SAME_NODE_CHANCE ? 'here' : 'elsewhere';
    this.#unsubscribe = server.subscribe(channel, (message) => this.#deliver(pipe, message), where);
  }

  #onAnswer(pipe: Pipe, answer: Answer): void {
    const { process, log } = this.#init;
    if (pipe.isCut || this.#state !== 'opening') return;
    log?.(process.name, `inbox: ${answer}`);
    if (answer === 'error') return this.#onError(pipe);
    this.#errors = 0;
    this.#state = answer === 'refused' ? 'refused' : 'open';
    if (answer === 'refused') this.#listener.onClosed(new Error('NOPERM'));
    else this.#listener.onOpen();
  }

  #onError(pipe: Pipe): void {
    pipe.cut();
    this.#retry(Math.min(RETRY_MS * 2 ** this.#errors, RETRY_CAP_MS));
    this.#errors += 1;
  }

  #deliver(pipe: Pipe, message: Message): void {
    const { process, server, random, weather, log, time } = this.#init;
    const { lostWakeUps, doubledWakeUps } = weather();
    const isLost = random() < lostWakeUps;
    if (isLost || pipe.silence !== 'none') server.ledger.messageLost(message.key, time.now());
    if (isLost) return void log?.(process.name, `wake-up for ${message.key} is lost`);
    pipe.toClient(() => process.post('io', () => this.#onMessage(message)));
    if (doubledWakeUps > 0 && random() < doubledWakeUps)
      time.setTimer(random() * LATE_COPY_MS, () => process.post('io', () => this.#onMessage(message)));
  }

  #onMessage({ key, granted, takenAway, lastToken }: Message): void {
    const { process, log, server, time } = this.#init;
    if (takenAway !== undefined) {
      if (process.made(takenAway)) server.ledger.notify(key, takenAway, time.now());
      server.ledger.revoke(key, [takenAway, ...takenAway.split(' ')], process, time.now());
      return this.#listener.onForceReleased?.(key, takenAway, lastToken);
    }
    log?.(process.name, granted === undefined ? `woken for ${key}` : `granted ${key} ${granted.value}`);
    if (granted === undefined) return this.#listener.onWake(key);
    this.#listener.onGranted?.(key);
  }

  #onClose(): void {
    if (this.#state === 'refused' || this.#state === 'closed') return;
    const wasOpen = this.#state === 'open';
    this.#state = 'opening';
    if (wasOpen) this.#listener.onClosed();
    this.#retry(RETRY_MS);
  }

  #retry(ms: number): void {
    const { process } = this.#init;
    process.time.setTimer(ms, () => process.post('io', () => this.#connect()));
  }

  #newPipe(): Pipe {
    return new Pipe({ ...this.#init, notBefore: this.#init.time.now() });
  }
}
