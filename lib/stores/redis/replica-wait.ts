import { StoreFailure } from '../../engine/store/lock-store.interface.js';
import type { OpenSession } from '../connection/command.interface.js';
import { runCommand } from '../connection/script-command.js';
import { toStoreFailure } from '../connection/redis-failure.js';

/** The real function, saved before fake timers of a test replace it. */
const nextTick = process.nextTick.bind(process);

/**
 * The share of the command timeout for which `WAIT` may block the connection. Renewals behind it still have to arrive
 * in time.
 */
const PATIENCE = 1 / 4;

/**
 * While replicas are missing, `WAIT` gets a tenth of that time, and all of it only once in a while. So a series of
 * acquisitions does not block the connection.
 */
const IMPATIENCE = PATIENCE / 10;
const PATIENT_EVERY_MS = 2_000;

/**
 * Asks the server how many replicas have the locks that were taken over the same connection. The question follows the
 * command that takes a lock, so it costs the trip from the server to its replicas, and no further trip to the server.
 */
export class ReplicaWait {
  #last: Promise<void> = Promise.resolve();
  /** The connection on which a question is about to be sent. */
  #due: OpenSession | undefined;
  /** When `WAIT` gets all of its time again, on the monotonic clock. */
  #patientFrom = 0;

  /** `least`: how many replicas must have a lock. */
  constructor(
    private readonly least: number,
    private readonly commandTimeout: () => number,
  ) {}

  /**
   * Asks once for everything that is sent in this turn of the event loop. Its first command is written at once and the
   * others in the next tick, so the question follows one tick later.
   */
  readonly sendWait = (session: OpenSession): void => {
    if (this.#due === session) return;
    this.#due = session;
    this.#last = new Promise((resolve) => nextTick(() => nextTick(() => resolve(this.#ask(session)))));
    // No caller awaits it if the lock was taken already.
    this.#last.catch(() => undefined);
  };

  /** Settles like `acquiring`. Rejects if too few replicas have the lock. */
  async confirm<Outcome extends { readonly status: string }>(acquiring: Promise<Outcome>): Promise<Outcome> {
    const outcome = await acquiring;
    // The last question was sent after the command, so its answer covers the lock.
    if (outcome.status === 'acquired') await this.#last;
    return outcome;
  }

  async #ask(session: OpenSession): Promise<void> {
    if (this.#due === session) this.#due = undefined;
    const isPatient = performance.now() >= this.#patientFrom;
    // At least 1: for `WAIT`, 0 means without limit.
    const ms = Math.ceil(this.commandTimeout() * (isPatient ? PATIENCE : IMPATIENCE));
    const asked = runCommand(session, (client) => client.wait(this.least, ms), { isIdempotent: false });
    const count = await asked.catch((error: unknown) => {
      const cause = toStoreFailure(error);
      throw failure(`minReplicas needs WAIT, which failed: ${cause.message}`, cause);
    });
    if (Number(count) >= this.least) return void (this.#patientFrom = 0);
    if (isPatient) this.#patientFrom = performance.now() + PATIENT_EVERY_MS;
    throw failure(`the lock reached ${String(count)} of the ${this.least} replicas that minReplicas asks for`);
  }
}

/** The failure of a lock that Redis has stored, but that too few replicas may have. */
function failure(message: string, cause?: StoreFailure): StoreFailure {
  return new StoreFailure(message, { transient: cause?.transient ?? true, applied: 'unknown', cause });
}
