// The script of the dashboard, which runs in the browser. It starts at the end of this file, polls the app, and draws
// the page anew from each response.

/*
 * Makes and updates the elements of the page, and the texts in them.
 */

/** Shows invisible characters, and those that reverse text, by their numbers. Otherwise two keys could look the same. */
function visible(text) {
  return text.replace(
    /[\p{C}\p{Zl}\p{Zp}]/gu,
    (char) => `‹U+${char.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}›`,
  );
}

const UNITS = [
  ['d', 86400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
];

function duration(ms) {
  if (ms < 1000) return ms < 1 ? '< 1 ms' : `${Math.round(ms)} ms`;
  if (ms < 9950) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  const first = UNITS.findIndex(([, length]) => seconds >= length);
  const [unit, length] = UNITS[first];
  const rest = UNITS[first + 1];
  const left = rest === undefined ? 0 : Math.floor((seconds % length) / rest[1]);
  return `${Math.floor(seconds / length)} ${unit}${left === 0 ? '' : ` ${left} ${rest[0]}`}`;
}

const count = (number, one, several) => `${number.toLocaleString('en')} ${number === 1 ? one : several}`;

const clock = (at, options) => new Date(at).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', ...options });

const byId = (id) => document.getElementById(id);

const SHAPES = ['svg', 'g', 'path', 'rect', 'title'];

/**
 * Makes an element such as 'td.number'. Its content becomes text, never HTML: clients may have chosen keys and metadata.
 * The first argument after the name may have attributes.
 */
function make(selector, ...content) {
  const [name, ...classes] = selector.split('.');
  const attributes = content[0]?.constructor === Object ? content.shift() : {};
  const element = SHAPES.includes(name)
    ? document.createElementNS('http://www.w3.org/2000/svg', name)
    : document.createElement(name);
  if (classes.length > 0) element.setAttribute('class', classes.join(' '));
  for (const [attribute, value] of Object.entries(attributes)) element.setAttribute(attribute, value);
  element.append(...content);
  return element;
}

/** Makes rows and choices findable, because they change places. */
const isSame = (one, { nodeName, dataset }) => one.nodeName === nodeName && one.dataset?.key === dataset?.key;

/**
 * Makes an element like a new one. What is the same stays, with the focus, a selection and what the operator has opened,
 * and a screen reader does not read it again.
 */
function update(old, next) {
  if (next.attributes === undefined) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  for (const name of old.getAttributeNames())
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const wanted = [...next.childNodes];
  wanted.forEach((node, index) => {
    const place = old.childNodes[index] ?? null;
    const same = [...old.childNodes].slice(index).find((each) => isSame(each, node));
    if (same === undefined || same !== place) old.insertBefore(same ?? node, place);
    if (same !== undefined) update(same, node);
  });
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
}

/*
 * The table of the locks in Redis, and the button that releases one after the operator has confirmed.
 */

/** The most lines about holders that are always visible. */
const MAX_LINES = 5;

const nameOf = (process) => (process === undefined ? 'another program' : `${process.host}, pid ${process.pid}`);

/** Says who holds a lock or, if it is shared, how many do. */
function holderOf({ permits, holders, isReleased }) {
  if (isReleased) return `nobody: released by ${nameOf(holders[0].process)}`;
  if (permits === 1) return nameOf(holders[0].process);
  if (permits === null) return `readers in ${count(holders.length, 'process', 'processes')}`;
  return `${holders.length} of at most ${count(permits, 'caller', 'callers')}`;
}

/** One line for each process that holds the lock, or for each of its metadata. */
function linesOf({ holders }) {
  const times = new Map();
  for (const { process, metadata } of holders) {
    const line = nameOf(process) + (metadata ? `: ${visible(metadata)}` : '');
    times.set(line, (times.get(line) ?? 0) + 1);
  }
  return [...times].map(([line, each]) => (each === 1 ? line : `${line} (${each} times)`));
}

function describeHolders(lock) {
  if (lock.permits === 1)
    return [make('bdi', holderOf(lock)), make('bdi.more', visible(lock.holders[0].metadata ?? ''))];
  const lines = linesOf(lock);
  const others = lines.splice(MAX_LINES);
  const more = make('details', make('summary', `and ${others.length} more`), make('bdi', others.join('\n')));
  return [make('span', holderOf(lock)), make('bdi', lines.join('\n')), ...(others.length === 0 ? [] : [more])];
}

function heldOf({ heldMs, isHeldLonger }) {
  if (!isHeldLonger) return duration(heldMs);
  return heldMs === 0 ? 'an unknown time' : `over ${duration(heldMs)}`;
}

/** Redis only knows which processes wait. The process that serves the page also knows its own callers. */
function describeQueue({ waitingProcesses, waitingHere }) {
  const here = `${count(waitingHere, 'caller', 'callers')} in this process`;
  if (waitingProcesses === 0) return [make('span', waitingHere === 0 ? 'nobody' : here)];

  const processes = make('span', `callers in ${count(waitingProcesses, 'process', 'processes')}`);
  return waitingHere === 0 ? [processes] : [processes, make('span.more', here)];
}

function describeExpiry({ leaseMs, isReleased }) {
  if (leaseMs === null) return [make('span', 'never')];
  if (isReleased) return [make('span', `in ${duration(leaseMs)}`)];
  return [make('span', 'only if not renewed'), make('span.more', `lease: ${duration(leaseMs)} left`)];
}

function describeKind({ isJob, isTick }) {
  if (isTick) return [make('span.more', 'key of a tick')];
  return isJob ? [make('span.more', 'lock of a job')] : [];
}

/** The columns after the key: name, classes, and what they show. */
const COLUMNS = [
  ['Held by', 'holder', describeHolders],
  ['Held for', 'held', (lock) => [heldOf(lock)]],
  ['Expires', 'expiry', describeExpiry],
  ['Waiting', 'queue', describeQueue],
];

function makeRow(lock, snapshot) {
  const key = visible(lock.key);
  const button = {
    type: 'button',
    'aria-label': `Force release of ${key}`,
    ...(snapshot.redis.problem && { disabled: '' }),
  };
  return make(
    lock.waitingProcesses > 0 ? 'tr.wanted' : 'tr',
    { 'data-key': lock.key },
    make('th', { scope: 'row' }, make('bdi', { title: key }, key), ...describeKind(lock)),
    ...COLUMNS.map(([name, classes, show]) => make(`td.${classes}`, { 'data-column': name }, ...show(lock))),
    make('td.act', ...(snapshot.allowForceRelease ? [make('button', button, 'Force release…')] : [])),
  );
}

function makeTable(snapshot) {
  const { locks, problem } = snapshot.redis;
  const head = COLUMNS.map(([name, classes]) => make(`th.${classes}`, { scope: 'col' }, name));
  const columns = [make('th', { scope: 'col' }, 'Lock'), ...head, make('th', make('span.unseen', 'Action'))];
  const rows = locks.map((lock) => makeRow(lock, snapshot));
  const table = { id: 'locks', 'aria-labelledby': 'redis' };
  return make(
    'div.scroll',
    { role: 'region', 'aria-label': 'Table of locks', tabindex: 0 },
    make(problem ? 'table.old' : 'table', table, make('thead', make('tr', ...columns)), make('tbody', ...rows)),
    make(
      'p.more',
      'A holder renews its lease for as long as its process runs, so a stuck lock does not expire by itself.',
    ),
  );
}

/** During a deploy, the response may come from a version that does not count what is held. */
function describeTotal({ locks, total, held = total, isCut }, isFiltered) {
  const found = isFiltered ? `${count(total, 'lock', 'locks')} found` : `${count(held, 'lock', 'locks')} held`;
  const shown =
    total > locks.length
      ? `. The table shows the ${locks.length} that others wait for, or that are held for longest`
      : '';
  const more = isCut ? '. Redis has more locks, which were not searched' : '';
  return `All processes: ${found}${shown}${more}`;
}

/** Returns one switch, or none if there is nothing to show or to hide. */
function makeTickSwitch({ ticks }) {
  if (!ticks && !byId('ticks')?.checked) return [];
  return [
    make('label.more', make('input', { id: 'ticks', type: 'checkbox' }), ` Show the keys of ticks (${ticks ?? 0})`),
  ];
}

function makeLocks(snapshot) {
  const { problem, total } = snapshot.redis;
  const isFiltered = Boolean(byId('filter')?.value.trim());
  const none = isFiltered ? 'No lock that is held matches the filter.' : 'No lock is held.';
  const filter = { id: 'filter', type: 'search', placeholder: 'Filter', autocomplete: 'off', spellcheck: false };
  return make(
    'section',
    { 'aria-labelledby': 'redis', 'data-key': 'locks' },
    make(
      'div.head',
      make('h2', { id: 'redis' }, 'In Redis'),
      make('p', total === undefined ? 'All processes' : describeTotal(snapshot.redis, isFiltered)),
      ...makeTickSwitch(snapshot.redis),
      make('input', { ...filter, 'aria-label': 'Filter by key, metadata, holder or job' }),
    ),
    ...(problem ? [make('p.problem', `${visible(problem)} Trying again.`)] : []),
    total ? makeTable(snapshot) : make('p.empty', total === 0 ? none : 'The locks are not known yet.'),
  );
}

const OUTCOMES = {
  released: 'was released.',
  free: 'was already free.',
  changed: 'has another holder now, so it was not released.',
};

const EFFECT =
  'Holders are notified, but not stopped. Work that ignores this runs at the same time as that of the next holder.';
const EFFECT_ON_ALL = 'All holders lose the lock, including callers that get it while this question is open. ';

function describeFate({ isJob, isTick }) {
  if (isTick) return [make('p', 'Without this key, another replica may run the tick again.')];
  return isJob
    ? [
        make(
          'p',
          'This is the lock of a job. Its run counts as interrupted, and is not repeated. The job runs again at its next tick.',
        ),
      ]
    : [];
}

/** Asks about the lock as the operator sees it. */
function askToRelease(lock) {
  const cancel = make('button', { value: '', autofocus: '' }, 'Cancel');
  const dialog = make(
    'dialog',
    { 'aria-labelledby': 'question' },
    make(
      'form',
      { method: 'dialog' },
      make('h2', { id: 'question' }, 'Force the release of this lock?'),
      make('p.key', make('bdi', visible(lock.key))),
      make('p', `Held by ${holderOf(lock)}, for ${heldOf(lock)}.`),
      make('p', (lock.permits === 1 ? '' : EFFECT_ON_ALL) + EFFECT),
      ...describeFate(lock),
      make('p.buttons', cancel, make('button.danger', { value: 'release' }, 'Force release')),
    ),
  );
  dialog.addEventListener('close', () => {
    dialog.remove();
    if (dialog.returnValue === 'release') release(lock);
  });
  document.body.append(dialog);
  dialog.showModal();
}

async function release({ key, turn }) {
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'POST', body: JSON.stringify({ key, turn }), headers };
  const { outcome, message } = await fetchJson('release', request).catch((error) => error);
  const ending = OUTCOMES[outcome] ?? `was not released. ${message}`;
  lastOutcome = `The lock ${visible(key)} ${ending}`;
  show();
  // The row with the button will probably disappear.
  byId('outcome').focus();
  poll();
}

/*
 * The table of the jobs in Redis. An app without jobs does not get it.
 */

const JOB_STATES = { running: 'Running', succeeded: 'Succeeded', failed: 'Failed', interrupted: 'Interrupted' };

/** A longer table scrolls in a box, so that the rest of the page stays within reach. */
const MAX_UNBOXED_JOBS = 20;

/** Performance: toLocaleString() would make a new formatter for each of up to 1,000 cells. */
const DATE_AND_TIME = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'medium' });

const makeTime = (at) => make('time.more', { datetime: new Date(at).toISOString() }, DATE_AND_TIME.format(at));

function describeLastRun({ lastRun }, now) {
  if (lastRun === null) return ['not yet'];
  return [make('span', `${duration(Math.max(0, now - lastRun.startedAt))} ago`), makeTime(lastRun.startedAt)];
}

function describeOutcome({ lastRun }) {
  if (lastRun === null) return ['–'];
  const { state, attempt } = lastRun;
  const isBad = state === 'failed' || state === 'interrupted';
  return [
    make(isBad ? 'strong' : 'span', JOB_STATES[state]),
    make('span.more', attempt > 1 ? `attempt ${attempt}` : ''),
  ];
}

function describeDuration({ lastRun }) {
  if (lastRun === null) return ['–'];
  if (lastRun.durationMs === null) return ['unknown'];
  return [duration(lastRun.durationMs) + (lastRun.state === 'running' ? ' so far' : '')];
}

function describeReplica({ lastRun }) {
  if (lastRun === null) return ['–'];
  return [make('bdi', lastRun.replica === null ? 'unknown' : nameOf(lastRun.replica))];
}

/** Only the server decides that a tick is overdue. A tick that has passed since it read the record may have run. */
function describeNextTick({ nextTick, overdueMs }, now) {
  if (nextTick === null) return ['unknown'];
  if (overdueMs > 0) return [make('strong', `Overdue by ${duration(overdueMs)}`), makeTime(nextTick)];
  return [make('span', nextTick > now ? `in ${duration(nextTick - now)}` : 'about now'), makeTime(nextTick)];
}

/** The tick is what an operator needs to run it again. */
const makeTick = (due) => make('span.more', `Tick: ${new Date(due).toISOString()}`);

function describeMiss({ missedTick }) {
  return missedTick ? [make('strong', 'Missed its latest tick'), makeTick(missedTick)] : [];
}

function describeError({ lastRun }) {
  if (!lastRun?.error) return [];
  const hint = lastRun.lacksErrorMessage ? [make('span.more', 'Set recordErrorMessage to see the message.')] : [];
  return [make('bdi.error', visible(lastRun.error)), ...hint, makeTick(lastRun.due)];
}

/** The columns after the name. */
const JOB_COLUMNS = [
  ['Last run', describeLastRun],
  ['Outcome', describeOutcome],
  ['Duration', describeDuration],
  ['Replica', describeReplica],
  ['Next tick', describeNextTick],
];

/** On a phone, each row is a card, and each cell shows the name of its column. */
function makeJobRow(job, now) {
  const name = visible(job.name);
  return make(
    'tr',
    { 'data-key': job.name },
    make('th', { scope: 'row' }, make('bdi', { title: name }, name), ...describeMiss(job), ...describeError(job)),
    ...JOB_COLUMNS.map(([column, describe]) => make('td', { 'data-column': column }, ...describe(job, now))),
  );
}

function makeJobTable({ jobs, problem }, now) {
  const columns = ['Job', ...JOB_COLUMNS.map(([name]) => name)].map((name) => make('th', { scope: 'col' }, name));
  const rows = jobs.map((job) => makeJobRow(job, now));
  const table = { id: 'jobs', 'aria-labelledby': 'jobs-title' };
  return make(
    jobs.length > MAX_UNBOXED_JOBS ? 'div.scroll' : 'div.whole',
    { role: 'region', 'aria-label': 'Table of jobs', tabindex: 0 },
    make(problem ? 'table.old' : 'table', table, make('thead', make('tr', ...columns)), make('tbody', ...rows)),
  );
}

/** During a deploy, the response may come from a version that does not count missed ticks. */
function describeJobTotal({ jobs, total, overdue, missed = 0, inTrouble, isCut }, isFiltered) {
  const found = count(total, 'job', 'jobs') + (isFiltered ? ' found' : '');
  const part = (number, words) => (number > 0 ? `, ${number.toLocaleString('en')} ${words}` : '');
  const late = part(overdue, 'overdue') + part(missed, 'with a missed tick');
  const failed = part(inTrouble - overdue - missed, 'failed or interrupted');
  const shown = total > jobs.length ? `. The table shows ${jobs.length}, those in trouble first` : '';
  const more = isCut ? '. Redis has more jobs, which were not searched' : '';
  return `All processes: ${found}${late}${failed}${shown}${more}`;
}

/** Returns one section, or none. */
function makeJobs({ jobs, redis, process }) {
  // Behind a load balancer, an older version may have sent all responses so far.
  if (jobs === undefined) return [];

  const { problem, total } = jobs;
  const isFiltered = Boolean(byId('filter')?.value.trim());
  // The section of the locks already reports an outage.
  const hasOwnProblem = problem !== undefined && redis.problem === undefined;
  if (!jobs.hasAny && !hasOwnProblem) return [];

  const none = jobs.hasAny ? 'No job matches the filter.' : 'The jobs are not known yet.';
  const section = make(
    'section',
    { 'aria-labelledby': 'jobs-title', 'data-key': 'jobs' },
    make(
      'div.head',
      make('h2', { id: 'jobs-title' }, 'Jobs'),
      make('p', jobs.hasAny ? describeJobTotal(jobs, isFiltered) : 'All processes'),
    ),
    ...(problem ? [make('p.problem', `${visible(problem)} Trying again.`)] : []),
    total ? makeJobTable(jobs, process.now) : make('p.empty', none),
  );
  return [section];
}

/*
 * The last hour of one process: how long callers waited for locks and held them, and what went wrong.
 */

const MINUTE_MS = 60000;
const MINUTES = 60;

/** A logarithmic scale from 1 ms at the bottom to 1000 s at the top, so that a second is visible next to a minute. */
const heightOf = (ms) => Math.min(100, Math.max(2, (Math.log10(Math.max(1, ms)) / 6) * 100));

const timesOf = (minute) => `${count(minute.count, 'time', 'times')}, `;
const averageOf = ({ averageMs }) => `${duration(averageMs)} on average, `;
const longestOf = ({ longestMs }) => `max ${duration(longestMs)}`;

function makeChart(id, title, { minutes, now }) {
  const known = minutes.map((minute) => ({ at: minute.at, ...minute[id] })).filter((minute) => minute.count > 0);
  const image = {
    viewBox: '0 0 60 100',
    preserveAspectRatio: 'none',
    role: 'group',
    'aria-label': `${title}, minute by minute`,
  };
  const bars = known.map((minute) => drawMinute(minute, now));
  const unread = { 'aria-hidden': true };
  return make(
    'figure',
    make('figcaption', title),
    make('p.summary', ...(known.length === 0 ? ['Not yet'] : sumUp(known))),
    make(
      'div.chart',
      make('div.levels', unread, ...['100 s', '1 s', '10 ms'].map((level) => make('span', level))),
      make('svg', image, make('path', { d: 'M0 16.7H60M0 50H60M0 83.3H60' }), ...bars),
    ),
    make('p.axis', unread, make('span', clock(now - MINUTES * MINUTE_MS)), make('span', 'now')),
  );
}

function sumUp(minutes) {
  const times = minutes.reduce((sum, minute) => sum + minute.count, 0);
  const averageMs = minutes.reduce((sum, minute) => sum + minute.count * minute.averageMs, 0) / times;
  const longestMs = Math.max(...minutes.map((minute) => minute.longestMs));
  const [average, longest] = [make('span.swatch.average'), make('span.swatch.longest')];
  return [timesOf({ count: times }), average, averageOf({ averageMs }), longest, longestOf({ longestMs })];
}

/** Screen readers read the title of each minute. Others see it above its bars. */
function drawMinute(minute, now) {
  const x = MINUTES - 1 - Math.floor((now - minute.at) / MINUTE_MS) + 0.1;
  const text = `${clock(minute.at)}: ${timesOf(minute)}${averageOf(minute)}${longestOf(minute)}`;
  const bars = ['longest', 'average'].map((type) => {
    const height = heightOf(minute[`${type}Ms`]);
    return make(`rect.${type}`, { x, y: 100 - height, width: 0.8, height });
  });
  return make('g', { role: 'img' }, make('title', text), ...bars);
}

const MEANINGS = {
  'lost expired': 'Lost: its lease ended',
  'lost stolen': 'Lost: the key has another value, or is gone',
  'lost forced': 'Lost: released by an operator',
  'lost unreachable': 'Lost: Redis could not be reached in time',
  'lost maxHold': 'Lost: held longer than maxHold allows',
  'lost shutdown': 'Lost: still held when the app shut down',
  'refused backend': 'Refused: Redis did not work',
  'refused queueFull': 'Refused: too many callers waited',
  unprotected: 'A method ran WITHOUT its lock',
  outage: 'The connection to Redis failed',
  'job failed': 'A job failed',
  'job interrupted': 'A run of a job was interrupted',
  'job missed down': 'Missed ticks: no replica ran them',
  'job missed overlap': 'Missed tick: an earlier run or other code held the lock',
  'job missed backend': 'Missed tick: Redis did not work',
  'job missed late': 'Missed tick: the scheduler called the job too late',
  'job missed clock': 'Missed tick: the clock is ahead of that of Redis',
  'job missed closed': 'Missed tick: the app was shutting down',
};

function makeTroubles({ troubles, since }) {
  const none = `None since ${clock(Math.max(since, Date.now() - 3600000))}.`;
  const list =
    troubles.length > 0 ? make('ul', { id: 'troubles' }, ...troubles.map(makeTrouble)) : make('p.empty', none);
  return make('div', make('h3', 'Problems'), list);
}

function makeTrouble({ what, reason, label, key, count: times, at }) {
  const meaning = MEANINGS[`${what} ${reason}`] ?? MEANINGS[what] ?? `${what} ${reason}`;
  const whose = what === 'outage' ? (reason ?? '') : visible(key || label || 'without a label');
  const last = clock(at, { second: '2-digit' });
  const when = times === 1 ? last : `${times.toLocaleString('en')} ×, last ${last}`;
  return make('li', make('span.what', meaning), make('bdi.label', whose), make('span.when', when));
}

function makeHour() {
  const names = [...processes.keys()];
  const name = names.find((each) => each === byId('processes')?.value) ?? names[0];
  const { process } = processes.get(name);
  const isAlone = names.length === 1;
  const since = `recorded since ${clock(process.since)}. Other processes are not included.`;
  const choice = { id: 'processes', 'aria-label': 'Process', ...(isAlone && { hidden: '' }) };
  return make(
    'section',
    { 'aria-labelledby': 'process' },
    make(
      'div.head',
      make('h2', { id: 'process' }, 'In one process, the last hour'),
      make('p', (isAlone ? `${name}, ` : '') + since),
      make('select', choice, ...names.map((each) => make('option', { 'data-key': each }, each))),
    ),
    make(
      'div.hour',
      makeChart('waited', 'Waited for a lock', process),
      makeChart('held', 'Held a lock', process),
      makeTroubles(process),
    ),
  );
}

/*
 * Polls while the page is visible.
 */

const RETRY_MS = 2000;
const REQUEST_TIMEOUT_MS = 60000;

/** The address of the page, which a proxy may have changed, with one slash at its end. */
const BASE = location.origin + location.pathname.replace(/[/]*$/, '/');

/** Requests have the query of the page, because it may contain a token. */
async function fetchJson(path, options) {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(BASE + path + location.search, { signal, ...options }).catch(() => undefined);
  if (response === undefined) throw new Error('The app does not answer.');
  const body = await response.json().catch(() => undefined);
  if (response.ok && body !== undefined) return body;
  if (body?.problem !== undefined) throw new Error(body.problem);
  if (response.status === 401 || response.status === 403 || response.redirected)
    throw new Error('The app does not let you in any more. Reload the page.');
  throw new Error(`The app sent an unexpected answer (${response.status}).`);
}

let timer;
/** The newest request. Later responses to older ones are ignored. */
let latest;

async function poll() {
  clearTimeout(timer);
  if (document.hidden) return;
  const request = (latest = {});
  const filter = encodeURIComponent(byId('filter')?.value ?? '');
  const headers = { 'x-filter': filter, 'x-ticks': byId('ticks')?.checked ? 'show' : 'hide' };
  const result = await fetchJson('data', { headers }).catch((error) => error);
  if (request !== latest) return;
  if (result.redis === undefined) state = ['down', `${result.message} Trying again.`];
  else remember(result);
  show();
  timer = setTimeout(poll, result.redis?.restMs ?? RETRY_MS);
}

/** A process without a response for this long counts as gone. */
const GONE_MS = 120000;

/** By host and pid. Behind a load balancer, each response may come from another process. */
const processes = new Map();

/** The latest response. While Redis is down, it has the locks and jobs that were known before. */
let seen;
let state = ['', 'Loading'];
/** The outcome of the last release. */
let lastOutcome = '';
let areJobsFirst = false;

function remember(snapshot) {
  const { problem } = snapshot.redis;
  state = problem === undefined ? ['live', 'Live'] : ['down', 'Redis is unreachable'];
  const redis = problem === undefined ? snapshot.redis : { ...seen?.redis, problem };
  seen = { ...snapshot, redis, jobs: latestJobs(snapshot) };
  processes.set(nameOf(snapshot.process), { process: snapshot.process, at: Date.now() });
  for (const [name, { at }] of processes) if (Date.now() - at >= GONE_MS) processes.delete(name);
}

function latestJobs({ jobs }) {
  // During a deploy, the response may come from a version that does not list jobs.
  if (jobs === undefined) return seen?.jobs;
  return jobs.problem === undefined ? jobs : { ...seen?.jobs, problem: jobs.problem };
}

/** Jobs in trouble come first, so that they are on the first screen of a phone. The filter must not move while in use. */
function makeTables(snapshot) {
  if (!byId('filter')?.value) areJobsFirst = snapshot.jobs?.inTrouble > 0;
  return areJobsFirst ? [...makeJobs(snapshot), makeLocks(snapshot)] : [makeLocks(snapshot), ...makeJobs(snapshot)];
}

function show() {
  const focused = document.activeElement;
  const attributes = { id: 'outcome', role: 'status', tabindex: -1, ...(lastOutcome === '' && { hidden: '' }) };
  const status = make('p', { id: 'state', role: 'status', 'data-state': state[0] }, state[1]);
  const sections = seen === undefined ? [] : [...makeTables(seen), makeHour()];
  const main = make('main', make('p', attributes, lastOutcome), ...sections);
  update(byId('page'), make('div', { id: 'page' }, make('header', make('h1', 'Locks'), status), main));
  // An element that was moved has lost the focus.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

document.addEventListener('input', ({ target }) => (['filter', 'ticks'].includes(target.id) ? poll() : show()));
document.addEventListener('click', ({ target }) => {
  const row = target.closest('.act button')?.closest('tr');
  if (row) askToRelease(seen.redis.locks.find(({ key }) => key === row.dataset.key));
});
document.addEventListener('visibilitychange', poll);
show();
poll();
