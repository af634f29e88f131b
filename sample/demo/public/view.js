import { count, oversold } from './act.js';

/** Draws one sale into its section. */
export class ActView {
  #root;
  #fields;
  #shops = new Map();

  constructor(root) {
    this.#root = root;
    const stage = document.createElement('div');
    stage.className = 'stage';
    stage.append(document.querySelector('#stage').content.cloneNode(true));
    root.append(stage);
    this.#fields = fieldsOf(stage);
  }

  build(shops, buyers) {
    this.#fields.meter.append(...Array.from({ length: buyers }, () => document.createElement('i')));
    shops.forEach((name, index) => {
      const own = Array.from({ length: buyers }, (_, place) => place + 1).filter(
        (buyer) => buyer % shops.length === index,
      );
      this.#addShop(name, own);
    });
  }

  /** @param parts - the states of the processes, by name. */
  draw(act, parts) {
    this.#root.dataset.phase = act.phase;
    this.#root.dataset.result = result(act);
    this.#drawScore(act);
    this.#set('verdict', verdict(act));
    this.#set('holder', holder(act, parts));
    this.#fields.orders.replaceChildren(
      ...(act.ledger?.lastOrders ?? []).map(({ buyer, shop, fencingToken }) =>
        row([buyer, shop, fencingToken ?? 'none']),
      ),
    );
    const isFree = isKnownToBeFree(act, parts);
    for (const [name, shop] of this.#shops) drawShop(shop, name, act, parts.get(name), isFree);
  }

  #addShop(name, buyers) {
    const element = document.querySelector('#shop').content.cloneNode(true).firstElementChild;
    const fields = fieldsOf(element);
    const dots = new Map(
      buyers.map((buyer) => {
        const dot = document.createElement('i');
        dot.className = 'buyer';
        dot.title = `buyer ${buyer}`;
        return [buyer, dot];
      }),
    );
    fields.name.textContent = name;
    fields.crowd.append(...dots.values());
    this.#fields.shops.append(element);
    this.#shops.set(name, { element, fields, dots });
  }

  #drawScore(act) {
    const { ledger, phase, peak } = act;
    this.#set('delivered', ledger?.delivered ?? '–');
    this.#set('sold', ledger?.sold ?? '–');
    this.#set('oversold', oversold(act) ?? '–');
    this.#set('peak', phase === 'idle' ? '–' : peak);
    [...this.#fields.meter.children].forEach((cell, index) => {
      const isStock = index < (ledger?.delivered ?? 0);
      const isSold = index < (ledger?.sold ?? 0);
      cell.className = isSold ? (isStock ? 'sold' : 'oversold') : isStock ? 'stock' : '';
    });
  }

  #set(field, text) {
    const element = this.#fields[field];
    if (element.textContent !== String(text)) element.textContent = text;
  }
}

const TROUBLE = { silent: 'does not respond', frozen: 'frozen', down: 'dead' };

/** Without Redis, there is no next holder. */
const isKnownToBeFree = ({ holder }, parts) => holder?.isOver === true && TROUBLE[parts.get('Redis')] !== undefined;

function drawShop({ element, fields, dots }, name, act, state, isFree) {
  const isHolder = act.holder?.shop === name && !isFree;
  const waiting = act.holder === undefined ? 0 : count(act, 'waiting', name);
  const trouble = act.phase === 'open' ? TROUBLE[state] : undefined;
  element.classList.toggle('holder', isHolder);
  element.classList.toggle('trouble', trouble !== undefined);
  const held = isHolder && (act.holder.isDead ? 'lock not released' : 'holds the lock');
  fields.badge.textContent = [trouble, held].filter(Boolean).join(', ');
  fields.waiting.textContent = waiting > 0 ? `${waiting} waiting` : '';
  for (const [buyer, dot] of dots) dot.className = `buyer ${act.buyers.get(buyer)?.state ?? ''}`;
}

function result(act) {
  if (act.ledger === undefined) return 'open';
  if (oversold(act) > 0) return 'oversold';
  return act.ledger.sold === act.ledger.delivered ? 'exact' : 'open';
}

function verdict({ phase, ledger }) {
  if (phase === 'idle') return 'Nothing sold yet.';
  if (phase === 'open') return 'The sale is on…';
  if (ledger === undefined) return 'Nothing was delivered, so nothing was sold.';
  const { sold, delivered } = ledger;
  if (sold > delivered) return `Oversold: ${sold - delivered} buyers paid for items that do not exist.`;
  return sold === delivered ? `Sold out: exactly ${sold} of ${delivered}.` : `Sold ${sold} of ${delivered}.`;
}

function holder(act, parts) {
  const { phase, holder: { shop, isDead } = {}, buyers } = act;
  if (phase !== 'open' || shop === undefined) return '–';
  if (isKnownToBeFree(act, parts)) return `nobody (Redis: ${TROUBLE[parts.get('Redis')]})`;
  if (isDead) return `${shop} (dead), until its lease expires`;
  const trouble = TROUBLE[parts.get(shop)];
  if (trouble !== undefined) return `${shop} (${trouble}), until its lease expires`;
  const [buyer] = [...buyers].find(([, each]) => each.shop === shop && ['paying', 'paid'].includes(each.state)) ?? [];
  return buyer === undefined ? shop : `${shop}, for buyer ${buyer}`;
}

function row(cells) {
  const tr = document.createElement('tr');
  tr.append(
    ...cells.map((text) => {
      const td = document.createElement('td');
      td.textContent = text;
      return td;
    }),
  );
  return tr;
}

function fieldsOf(root) {
  return Object.fromEntries(
    [...root.querySelectorAll('[data-field]')].map((element) => [element.dataset.field, element]),
  );
}
