import { advance, newAct } from './act.js';
import { highlight } from './highlight.js';
import { drawJob } from './job.js';
import { drawParts, drawStory } from './surroundings.js';
import { ActView } from './view.js';

const ACTS = {
  without: { view: new ActView(document.querySelector('#without')) },
  with: { view: new ActView(document.querySelector('#with')) },
};
const saleButtons = [...document.querySelectorAll('[data-sale]')];
const killButton = document.querySelector('#job button');
const NO_RUNS = { runs: [], kill: 'idle' };
const NARROW = '(max-width: 859px)'; // As in style.css.
const message = document.querySelector('#message');
const parts = new Map(); // The states of the processes, by name.
let scene; // From the first connection.
let current; // The sale that is on, between `opened` and `closed`.
let job = NO_RUNS;
let isLive = false;
let isDrawing = false;

highlight(document.querySelectorAll('pre code'));
for (const button of saleButtons) button.addEventListener('click', () => open(button));
killButton.addEventListener('click', killRunningShop);
listen();

function listen() {
  const events = new EventSource('events');
  events.onmessage = ({ data }) => take(JSON.parse(data));
  events.onerror = () => {
    isLive = false;
    parts.clear();
    say('The sample does not respond. Is npm start still running? Trying again…');
    drawSoon();
    // The browser reconnects by itself, unless another program answered.
    if (events.readyState === EventSource.CLOSED) setTimeout(listen, 2_000);
  };
}

function take(event) {
  if (event.type === 'scene') return setScene(event);
  if (event.type === 'job') return setJob(event);
  if (event.type === 'part' && !isNews(event)) return;
  if (event.type === 'opened') current = event.withLock ? ACTS.with : ACTS.without;
  if (current !== undefined) current.state = advance(current.state, event);
  if (event.type === 'delivery') drawDelivery(current.state.deliveries);
  if (event.type === 'closed') current = undefined;
  drawSoon();
}

/** The first message of each connection. All earlier events follow, so the page starts from scratch. */
function setScene(event) {
  if (scene !== undefined && JSON.stringify(scene) !== JSON.stringify(event)) return document.location.reload();
  if (scene === undefined) build(event);
  scene = event;
  current = undefined;
  job = NO_RUNS;
  isLive = true;
  parts.clear();
  for (const act of Object.values(ACTS)) act.state = newAct();
  say('');
  drawSoon();
}

function setJob(event) {
  job = event;
  drawSoon();
}

function build({ shops, pieces, buyers, inMemory, obstacles }) {
  for (const { view } of Object.values(ACTS)) view.build(shops, buyers);
  const processes = shops.length > 1 ? `${shops.length} processes on one Redis` : 'one process, without Redis';
  const texts = { pieces, buyers, processes };
  for (const element of document.querySelectorAll('[data-scene]')) element.textContent = texts[element.dataset.scene];
  document.querySelector('#notice').hidden = !inMemory;
  for (const [fault, why] of Object.entries(obstacles)) {
    for (const hint of document.querySelectorAll(`#${fault}, [data-needs='${fault}']`)) {
      hint.textContent = `Not available. ${why}`;
      hint.previousElementSibling.dataset.never = '';
    }
  }
}

function isNews({ name, state }) {
  const before = parts.get(name);
  parts.set(name, state);
  drawSoon();
  return state !== (before ?? 'up');
}

async function open(button) {
  if (button.ariaDisabled === 'true') return;
  showResult(button);
  await post(button.dataset.sale);
}

async function killRunningShop() {
  if (killButton.ariaDisabled !== 'true') await post('job/kill');
}

async function post(path) {
  say('');
  try {
    const answer = await fetch(path, { method: 'POST' });
    if (!answer.ok) say((await answer.json()).message);
  } catch {
    // `events.onerror` reports it.
  }
}

/** Scrolls to the sale. A narrow screen cannot show it together with the fault buttons, so the story moves up to it. */
function showResult(button) {
  const isFault = button.closest('#faults') !== null;
  const act = button.closest('.act') ?? document.querySelector('#with');
  const story = document.querySelector('.story');
  const storyFollowsSale = isFault && matchMedia(NARROW).matches;

  const home = storyFollowsSale ? act : document.querySelector('#faults');
  if (story.parentElement !== home) home.append(story);
  document.querySelector('.acts').classList.toggle('with-story', storyFollowsSale);

  if (storyFollowsSale) act.scrollIntoView({ block: 'start' });
  else if (isFault) act.querySelector('.verdict').scrollIntoView({ block: 'start' });
  else act.scrollIntoView({ block: 'nearest' });
}

function drawSoon() {
  if (isDrawing) return;
  isDrawing = true;
  requestAnimationFrame(() => {
    isDrawing = false;
    for (const { view, state } of Object.values(ACTS)) if (state !== undefined) view.draw(state, parts);
    drawParts(parts);
    drawStory(ACTS.with.state?.story ?? []);
    drawJob(job);

    // `disabled` would remove the focus.
    const isReady = isLive && current === undefined && job.kill === 'idle';
    for (const button of [...saleButtons, killButton]) {
      button.ariaDisabled = String(!isReady || button.dataset.never !== undefined);
    }
  });
}

function drawDelivery(deliveries) {
  const done = [...deliveries].map(([shop, isUnloaded]) => `${shop} ${isUnloaded ? 'unloaded it' : 'skipped it'}`);
  document.querySelector('#delivery').textContent = `Last delivery: ${done.sort().join(', ')}.`;
}

function say(text) {
  message.textContent = text;
  message.hidden = text === '';
}
