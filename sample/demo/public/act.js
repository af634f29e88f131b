import { tell } from './story.js';

/** One sale, made of the events alone. */
export function newAct() {
  return {
    phase: 'idle',
    openedAt: undefined,
    ledger: undefined,
    buyers: new Map(),
    deliveries: new Map(),
    holder: undefined,
    broken: undefined,
    hasLateWrite: false,
    sold: 0,
    peak: 0,
    story: [],
  };
}

/** The sale after one more event. */
export function advance(act, event) {
  const text = tell(event, act);
  const next = HANDLERS[event.type]?.(act, event) ?? act;
  return text === undefined ? next : { ...next, story: [...next.story, { after: event.at - next.openedAt, text }] };
}

/** Buyers in this state, of one shop or of all. */
export const count = (act, state, shop) =>
  [...act.buyers.values()].filter((buyer) => buyer.state === state && (shop ?? buyer.shop) === buyer.shop).length;

/** `undefined` before the first delivery. */
export const oversold = ({ ledger }) => ledger && Math.max(0, ledger.sold - ledger.delivered);

const HANDLERS = {
  opened: (_, { at }) => ({ ...newAct(), phase: 'open', openedAt: at }),

  delivery(act, { shop, isUnloaded }) {
    act.deliveries.set(shop, isUnloaded);
    return act;
  },

  books: (act, { ledger }) => ({ ...act, ledger }),

  arrived: (act, { shop, buyer }) => move(act, buyer, { shop, state: 'waiting' }),

  charging(act, { shop, buyer }) {
    move(act, buyer, { shop, state: 'paying' });
    const broken = act.broken && { ...act.broken, isOver: true };
    return { ...act, broken, peak: Math.max(act.peak, count(act, 'paying')) };
  },

  paid(act, { shop, buyer }) {
    move(act, buyer, { shop, state: 'paid' });
    // The sale goes on normally if the disturbed buyer has paid.
    return act.broken?.buyer === buyer ? { ...act, broken: { ...act.broken, isOver: true } } : act;
  },

  broken: (act, broken) => ({ ...act, broken }),

  refused: (act) => ({ ...act, hasLateWrite: true }),

  // Events of two shops can arrive in the wrong order. The greater token belongs to the later lock.
  held(act, { shop, fencingToken }) {
    return fencingToken < (act.holder?.fencingToken ?? 0) ? act : { ...act, holder: { shop, fencingToken } };
  },

  /** The process that replaces a dead one does not hold its lock. */
  part(act, { name, state }) {
    const hasDied = state === 'down' && act.holder?.shop === name && !act.holder.isOver;
    return hasDied ? { ...act, holder: { ...act.holder, isDead: true } } : act;
  },

  released: letGo,
  lost: letGo,

  left(act, { shop, buyer, outcome }) {
    if (outcome !== 'sold') return move(act, buyer, { shop, state: outcome === 'sold out' ? 'left' : 'failed' });
    const sold = act.sold + 1;
    move(act, buyer, { shop, state: sold > act.ledger.delivered ? 'oversold' : 'sold' });
    return { ...act, sold };
  },

  closed: (act) => ({ ...act, phase: 'closed', holder: undefined }),
};

/** Keeps showing the last holder: the event of the next one may come later than that of its payment. */
function letGo(act, { fencingToken }) {
  return act.holder?.fencingToken === fencingToken ? { ...act, holder: { ...act.holder, isOver: true } } : act;
}

function move(act, buyer, place) {
  act.buyers.set(buyer, place);
  return act;
}
