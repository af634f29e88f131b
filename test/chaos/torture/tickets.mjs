/** What happens to a ticket, and how often in percent. */
const USES = { once: 60, late: 15, twice: 15, never: 10 };
const LATEST_MS = 1_500;

/** Brings tickets from the callers that hand off a lock to those that continue it. */
export class Tickets {
  #random;

  constructor(random) {
    this.#random = random;
  }

  /** Sends the ticket to none, one or two of `workers`, whose package version has to support tickets. */
  bring({ key, ticket }, workers) {
    const use = this.#random.weighted(USES);
    const receivers = Array.from({ length: { never: 0, twice: 2 }[use] ?? 1 }, () => this.#random.pick(...workers));
    const delay = use === 'late' ? this.#random.between(0, LATEST_MS) : 0;
    const send = () => {
      for (const { child } of receivers) if (child.connected) child.send({ type: 'ticket', key, ticket });
    };
    if (delay === 0) send();
    else setTimeout(send, delay).unref();
  }
}

/** The value that the lock's key has in Redis between the hand-off and the use of this ticket. */
export const valueIn = (ticket) => Buffer.from(ticket.slice(ticket.indexOf('.') + 1), 'base64url').toString();
