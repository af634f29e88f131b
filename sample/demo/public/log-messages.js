/** The event's line in the page's log, or `undefined` if it gets none. `sale` is the state before the event. */
export const logMessage = (event, sale) => SENTENCES[event.type]?.(event, sale);

const BROKEN = {
  'slow-buyer': ({ shop, buyer }) =>
    `Buyer ${buyer} at ${shop} holds the lock and takes a minute to pay. Open the dashboard and force the release of item:1.`,
  'kill-shop': ({ shop, buyer }) =>
    `${shop} is killed while buyer ${buyer} pays. It cannot release the lock, so everyone waits until the lease expires.`,
  'freeze-shop': ({ shop, buyer }) =>
    `${shop} is frozen while buyer ${buyer} pays. It keeps the lock, so everyone waits until the lease expires.`,
  'restart-redis': ({ shop, buyer }) =>
    `Redis is killed while buyer ${buyer} pays at ${shop}. It restarts without its data, so ${shop} has to reclaim the lock.`,
  'freeze-redis': ({ shop, buyer }) =>
    `Redis is frozen while buyer ${buyer} pays at ${shop}. This buyer has the lock and can finish. Nobody else can get it.`,
};

const RECOVERED = {
  'kill-shop': (name) => `${name} is running again.`,
  'freeze-shop': (name) => `${name} resumes as if it still held the lock.`,
  'freeze-redis': (name) => `${name} responds again, and the sale continues.`,
};

/** The messages for when the buyer whom the fault hit finishes paying before the next buyer starts. */
const PAID = {
  'slow-buyer': (buyer) => `Nobody forced the release. Buyer ${buyer} has paid, and the sale continues.`,
  'restart-redis': (buyer) => `Buyer ${buyer} has kept the lock and has paid. The sale continues.`,
  'freeze-redis': (buyer) => `Buyer ${buyer} has paid. The next buyer has to wait for Redis.`,
};

const STATE_CHANGES = {
  up: (name, broken) => (broken === undefined ? `${name} is back.` : RECOVERED[broken.fault]?.(name)),
  silent: (name) => `${name} does not respond.`,
  down: (name, broken) => (broken === undefined ? `${name} died and is being restarted.` : undefined),
};

const SENTENCES = {
  broken: (event) => BROKEN[event.fault](event),

  charging({ shop, buyer }, { broken }) {
    if (broken === undefined || broken.isOver || broken.fault === 'freeze-redis') return undefined;
    return ['restart-redis', 'slow-buyer'].includes(broken.fault)
      ? `Buyer ${buyer} gets the lock at ${shop} and pays, although buyer ${broken.buyer} has not finished.`
      : `The lease of ${broken.shop} has expired. ${shop} gets the lock, and the sale continues.`;
  },

  paid({ buyer }, { broken }) {
    if (broken === undefined || broken.isOver || buyer !== broken.buyer) return undefined;
    return PAID[broken.fault]?.(buyer);
  },

  lost: ({ shop }) => `${shop} is notified that it lost the lock: lock.signal aborts.`,

  refused: ({ order: { buyer, shop } }) =>
    `Late write refused: buyer ${buyer} at ${shop} has an outdated fencing token. The buyer has paid, and needs a refund.`,

  process: ({ name, state }, { broken }) => STATE_CHANGES[state]?.(name, broken),

  closed(_, { log, ledger, buyers, hasLateWrite }) {
    if (log.length === 0) return undefined;
    const { sold, delivered } = ledger ?? { sold: 0, delivered: 0 };
    const cutOff = [...buyers.values()].filter(({ state }) => state === 'failed').length;
    const end = sold === delivered ? `exactly ${sold} of ${delivered} sold` : `${sold} of ${delivered} sold`;
    const sentences = [`The sale is over: ${end}.`];
    if (hasLateWrite) sentences.push("The store's fencing check kept the count right, not the lock alone.");
    if (cutOff > 1) sentences.push(`${cutOff} buyers were in the shop that died.`);
    return sentences.join(' ');
  },
};
