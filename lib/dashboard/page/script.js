// The script of the dashboard, which runs in the browser. It starts at the end of this file, polls the app, and draws
// the page anew from each response.

/*
 * Makes and updates the elements of the page, and the texts in them.
 */

/** Shows invisible characters, and those that reverse text, by their numbers. Otherwise two keys could look alike. */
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

const clock = (at, timeStyle = 'short') => new Date(at).toLocaleTimeString([], { timeStyle });

/** Performance: toLocaleString() would make a new formatter for each of up to 1,000 cells. */
const DATE_AND_TIME = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'medium' });
const WITHOUT_SECONDS = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'short' });
const WITH_ZONE = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'long' });

const byId = (id) => document.getElementById(id);

const SHAPES = ['svg', 'g', 'path', 'rect', 'title'];

/**
 * Makes an element such as 'td.act'. Its content becomes text, never HTML: clients may have chosen keys and metadata.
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

/** All times are local. The tooltip has the time as the log writes it. */
function makeTime(at, format = DATE_AND_TIME) {
  const iso = new Date(at).toISOString();
  return make('time', { datetime: iso, title: iso }, format.format(at));
}

/** A key or the name of a job. It may be cut off, so the tooltip has all of it. */
const makeName = (name) => make('bdi.name', { title: visible(name) }, visible(name));

/** Lists some names out of `total`, as in "a, b, c and 2 more". */
function listNames(names, total) {
  const listed = names.flatMap((name) => [', ', makeName(name)]).slice(1);
  return total > names.length ? [...listed, ` and ${(total - names.length).toLocaleString('en')} more`] : listed;
}

/** Makes rows and choices findable, because they change places. */
const isSame = (one, { nodeName, dataset }) => one.nodeName === nodeName && one.dataset?.key === dataset?.key;

/**
 * Makes an element like a new one. What is the same stays, with the focus, a selection and what the operator has
 * opened, and a screen reader does not read it again.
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
 * What the tables of locks and jobs have in common.
 */

/** As in style.css. On such a screen, each row is a card. */
const NARROW = matchMedia('(max-width: 860px)');

/** The ids of the tables in which the operator has asked for all rows. */
const unfolded = new Set();

const isFiltered = () => Boolean(byId('filter')?.value.trim());

/** A table starts with a few rows, so that the next one stays within reach. The server sends the urgent rows first. */
const foldedLength = (id) => (NARROW.matches ? { jobs: 2, locks: 3 }[id] : 12);

const shownOf = (id, rows) => (unfolded.has(id) ? rows : rows.slice(0, foldedLength(id)));

function makeFoldButton(id, rows) {
  const others = rows.length - foldedLength(id);
  if (others <= 0) return [];

  const attributes = { type: 'button', 'data-fold': id, 'aria-controls': id, 'aria-expanded': unfolded.has(id) };
  return [make('button.fold', attributes, unfolded.has(id) ? 'Show fewer' : `Show ${others} more`)];
}

/**
 * A blocked button only has `aria-disabled`. With `disabled`, it would lose the focus when a poll blocks it.
 *
 * @param blocker - why the action is not possible now, or `undefined`.
 */
function makeButton(action, text, label, blocker) {
  const attributes = { type: 'button', 'data-key': action, 'data-action': action, 'aria-label': label };
  return make('button', { ...attributes, ...(blocker && { 'aria-disabled': true, title: blocker }) }, `${text}…`);
}

const OUT_OF_DATE = 'This list is out of date.';

/** A column has a name, a class, and a function that returns the lines of its cell. */
const makeCells = (columns, ...row) =>
  columns.map(([name, type, describe]) => make(`td.${type}`, { 'data-column': name }, ...describe(...row)));

function makeTable({ id, first, columns, hasActions, isOld }, rows) {
  const head = [[first, 'first'], ...columns].map(([name, type]) => make(`th.${type}`, { scope: 'col' }, name));
  if (hasActions) head.push(make('th.act', { scope: 'col' }, make('span.unseen', 'Actions')));
  return make(
    isOld ? 'table.old' : 'table',
    { id, 'aria-labelledby': `${id}-title` },
    make('thead', make('tr', ...head)),
    make('tbody', ...rows),
  );
}

/*
 * The table of the locks in Redis.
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

/**
 * Redis only knows which processes wait, and each has at least one caller. The process that serves the page also knows
 * its own callers, and may be one of those processes.
 */
function describeQueue({ waitingProcesses, waitingHere }) {
  const callers = waitingHere === 0 ? waitingProcesses : waitingHere + Math.max(0, waitingProcesses - 1);
  if (callers === 0) return [make('span', 'nobody')];

  const here = waitingHere === 0 ? [] : [make('span.more', `${waitingHere.toLocaleString('en')} in this process`)];
  return [make('strong', `at least ${count(callers, 'caller', 'callers')}`), ...here];
}

function describeLease({ leaseMs, isReleased }) {
  if (leaseMs === null) return [make('span', 'never expires')];
  return [make('span', isReleased ? `expires in ${duration(leaseMs)}` : `${duration(leaseMs)} left`)];
}

function describeKind({ isJob, isTick, isReleased }) {
  if (isTick) return [make('span.more', 'key of a tick')];
  return isJob ? [make('span.more', isReleased ? 'pause of a job' : 'lock of a job')] : [];
}

const LOCK_COLUMNS = [
  ['Held by', 'holder', describeHolders],
  ['Held for', 'held', (lock) => [make('span', heldOf(lock))]],
  ['Lease', 'lease', describeLease],
  ['Waiting', 'queue', describeQueue],
];

function makeLockRow(lock, { hasActions, isOld }) {
  const label = `Force release of ${visible(lock.key)}`;
  const button = makeButton('release', 'Force release', label, isOld ? OUT_OF_DATE : undefined);
  return make(
    'tr',
    { 'data-key': lock.key },
    make('th', { scope: 'row' }, makeName(lock.key), ...describeKind(lock)),
    ...makeCells(LOCK_COLUMNS, lock),
    ...(hasActions ? [make('td.act', make('div', button))] : []),
  );
}

function makeLockTable({ redis: { locks, problem }, allowForceRelease }) {
  const isOld = Boolean(problem ?? failure);
  const table = { id: 'locks', first: 'Lock', columns: LOCK_COLUMNS, hasActions: allowForceRelease, isOld };
  const rows = shownOf('locks', locks).map((lock) => makeLockRow(lock, table));
  return [
    makeTable(table, rows),
    ...makeFoldButton('locks', locks),
    make('p.note', 'A holder renews its lease for as long as its process runs, so a stuck lock does not expire.'),
  ];
}

/** During a deploy, the response may come from a version that does not count what is held. */
function describeTotal({ locks, total, held = total, isCut }) {
  const found = isFiltered() ? `${count(total, 'lock', 'locks')} found` : `${count(held, 'lock', 'locks')} held`;
  const shown =
    total > locks.length
      ? `. The table shows the ${locks.length} that others wait for, or that are held for longest`
      : '';
  const more = isCut ? '. Redis has more locks, which were not searched' : '';
  return `${found} across all processes${shown}${more}`;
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
  const none = isFiltered() ? 'No lock that is held matches the filter.' : 'No lock is held.';
  return make(
    'section',
    { 'aria-labelledby': 'locks-title', 'data-key': 'locks' },
    make(
      'div.head',
      make('h2', { id: 'locks-title' }, 'Locks'),
      make('p', total === undefined ? '' : describeTotal(snapshot.redis)),
      ...makeTickSwitch(snapshot.redis),
    ),
    ...(problem ? [make('p.problem', visible(problem))] : []),
    ...(total ? makeLockTable(snapshot) : [make('p.empty', total === 0 ? none : 'The locks are not known yet.')]),
  );
}

/*
 * The table of the jobs in Redis. An app without jobs does not get it. The server decides the status of each job, and
 * all that is wrong with a job is in the column of that status.
 */

const STATUSES = {
  paused: 'Paused',
  overdue: 'Overdue',
  missed: 'Missed a tick',
  failed: 'Failed',
  interrupted: 'Interrupted',
  running: 'Running',
  succeeded: 'Succeeded',
  new: 'Not run yet',
};

const isRunning = ({ lastRun }) => lastRun?.state === 'running';

const hasEndedBadly = ({ lastRun }) => lastRun?.state === 'failed' || lastRun?.state === 'interrupted';

/** The tick that "Run again" runs, or `null`. */
const tickToRepeat = (job) => job.missedTick ?? (hasEndedBadly(job) ? job.lastRun.due : null);

function describeStatus(job) {
  const { status, isInTrouble, pausedUntil } = job;
  const tone = isInTrouble && status !== 'paused' ? 'trouble' : status;
  const badge = make('strong.badge', { 'data-tone': tone }, STATUSES[status] ?? status);
  const until = pausedUntil === null ? [] : [' until ', makeTime(pausedUntil, WITHOUT_SECONDS)];
  return [make('span.verdict', badge, ...until), ...(isInTrouble ? describeTrouble(job) : [])];
}

/** A job can be in trouble for several reasons, and its status only names the first. */
function describeTrouble(job) {
  const { status, overdueMs, missedTick, lastRun } = job;
  // The badge of a paused job is not red, so its reasons are.
  const line = (...content) => make(status === 'paused' ? 'span.reason.bad' : 'span.reason', ...content);
  const lines = [];

  if (overdueMs > 0) lines.push(line(`Its tick was due ${duration(overdueMs)} ago.`));
  if (missedTick !== null) lines.push(line(status === 'missed' ? 'Tick: ' : 'Missed tick: ', makeTime(missedTick)));
  if (isRunning(job)) lines.push(line(`Still running after ${duration(lastRun.durationMs)}.`));

  if (hasEndedBadly(job)) {
    const tick = status === lastRun.state ? 'Tick: ' : `${STATUSES[lastRun.state]} tick: `;
    lines.push(line(tick, makeTime(lastRun.due)));
    if (lastRun.error) lines.push(line(make('bdi', visible(lastRun.error))));
  }
  return lines;
}

function describeLastRun(job, now) {
  if (job.lastRun === null) return [make('span', 'none')];

  const { startedAt, durationMs, attempt, replica } = job.lastRun;
  const parts = [`${duration(Math.max(0, now - startedAt))} ago`];
  if (durationMs !== null && !isRunning(job)) parts.push(`took ${duration(durationMs)}`);
  if (attempt > 1) parts.push(`attempt ${attempt}`);
  return [
    make('span', ...parts.flatMap((part) => [', ', make('span.whole', part)]).slice(1)),
    make('span.more.exact', makeTime(startedAt)),
    make('bdi.more', replica === null ? 'on an unknown replica' : `on ${nameOf(replica)}`),
  ];
}

/** What keeps the next tick from beginning on time, if anything does. A run that has cost a tick probably hangs. */
function obstacleOf(job) {
  if (job.nextTick === null) return undefined;
  if (job.pausedUntil !== null && job.nextTick < job.pausedUntil) return 'the pause';
  return isRunning(job) && job.isInTrouble ? 'the run' : undefined;
}

function whenIsNextTick(job, now) {
  const obstacle = obstacleOf(job);
  if (obstacle !== undefined) return `blocked by ${obstacle}`;
  // Only the server decides that a tick is overdue. A tick that has passed since it read the record may have run.
  if (job.overdueMs > 0) return 'not begun';

  const when = job.nextTick > now ? `in ${duration(job.nextTick - now)}` : 'about now';
  return isRunning(job) ? `${when}, unless still running` : when;
}

function describeNextTick(job, now) {
  if (job.nextTick === null) return [make('span', 'unknown')];
  return [make('span', whenIsNextTick(job, now)), make('span.more.exact', makeTime(job.nextTick))];
}

const JOB_COLUMNS = [
  ['Status', 'status', describeStatus],
  ['Last run', 'last', describeLastRun],
  ['Next tick', 'next', describeNextTick],
];

function makeJobButtons(job, isOld) {
  const button = (action, text, blocker) =>
    makeButton(action, text, `${text}: ${visible(job.name)}`, isOld ? OUT_OF_DATE : blocker);
  if (job.status === 'paused') return [button('resume', 'Resume')];

  const whyNotPause = isRunning(job) ? 'The job is running.' : undefined;
  const whyNotRun = job.isHere ? whyNotPause : 'The process that serves this page does not have the job.';
  return [
    ...(tickToRepeat(job) === null ? [] : [button('runAgain', 'Run again', whyNotRun)]),
    button('run', 'Run now', whyNotRun),
    button('pause', 'Pause', whyNotPause),
  ];
}

function makeJobRow(job, now, { hasActions, isOld }) {
  return make(
    'tr',
    { 'data-key': job.name },
    make('th', { scope: 'row' }, makeName(job.name)),
    ...makeCells(JOB_COLUMNS, job, now),
    ...(hasActions ? [make('td.act', make('div', ...makeJobButtons(job, isOld)))] : []),
  );
}

/** What applies to several rows is said once, below the table. */
function makeJobNotes(jobs, { process, allowJobControl }) {
  const notes = [];

  const absent = jobs.filter(({ isHere }) => !isHere).map(({ name }) => name);
  if (allowJobControl && absent.length > 0) {
    const start = `The process that serves this page (${nameOf(process)}) does not have `;
    const end = `, so it cannot run ${absent.length === 1 ? 'that job' : 'those jobs'}.`;
    notes.push([start, ...listNames(absent.slice(0, 3), absent.length), end]);
  }
  if (jobs.some(obstacleOf)) {
    notes.push(['A tick that stays blocked is missed. If the job has catchUp, the latest one may run afterwards.']);
  }
  if (jobs.some(({ lastRun }) => lastRun?.lacksErrorMessage)) {
    notes.push([
      'To see the message of an error, give its job the option recordErrorMessage. ' +
        'Leave it off if messages may contain secrets.',
    ]);
  }
  return notes.map((note) => make('p.note', ...note));
}

function makeJobTable(snapshot) {
  const { jobs, problem } = snapshot.jobs;
  const isOld = Boolean(problem ?? failure);
  const table = { id: 'jobs', first: 'Job', columns: JOB_COLUMNS, hasActions: snapshot.allowJobControl, isOld };
  const shown = shownOf('jobs', jobs);
  const rows = shown.map((job) => makeJobRow(job, snapshot.process.now, table));
  return [makeTable(table, rows), ...makeFoldButton('jobs', jobs), ...makeJobNotes(shown, snapshot)];
}

function describeJobTotal({ jobs, total, inTrouble, paused, isCut }) {
  const found = count(total, 'job', 'jobs') + (isFiltered() ? ' found' : '');
  const part = (number, words) => (number > 0 ? `, ${number.toLocaleString('en')} ${words}` : '');
  const shown = total > jobs.length ? `. The table shows ${jobs.length}, those in trouble first` : '';
  const more = isCut ? '. Redis has more jobs, which were not searched' : '';
  return `${found}${part(inTrouble, 'in trouble')}${part(paused, 'paused')}${shown}${more}`;
}

/** Returns one section, or none. */
function makeJobs(snapshot) {
  const { problem, total, hasAny } = snapshot.jobs;
  // The section of the locks already reports an outage.
  const hasOwnProblem = problem !== undefined && snapshot.redis.problem === undefined;
  if (!hasAny && !hasOwnProblem) return [];

  const none = hasAny ? 'No job matches the filter.' : 'The jobs are not known yet.';
  const section = make(
    'section',
    { 'aria-labelledby': 'jobs-title', 'data-key': 'jobs' },
    make(
      'div.head',
      make('h2', { id: 'jobs-title' }, 'Jobs'),
      make('p', hasAny ? describeJobTotal(snapshot.jobs) : ''),
    ),
    ...(problem ? [make('p.problem', visible(problem))] : []),
    ...(total ? makeJobTable(snapshot) : [make('p.empty', none)]),
  );
  return [section];
}

/*
 * What the operator can do. Each action is made from a row as the operator saw it, and has:
 *
 *   question, name, details, confirm   the dialog that asks first
 *   path, body                         the request. `body` gets the form of the dialog
 *   subject, outcomes                  the sentence that reports the response
 */

const EFFECT =
  'Holders are notified, but not stopped. Work that ignores this runs at the same time as that of the next holder.';
const EFFECT_ON_ALL = 'All holders lose the lock, including callers that get it while this question is open. ';

function fateOf({ isJob, isTick, isReleased }) {
  if (isTick) return ['Without this key, another replica may run the tick again.'];
  if (!isJob) return [];
  if (isReleased) return ['This key pauses a job. Without it, the job runs again at its next tick.'];
  return [
    'This is the lock of a job. Its run counts as interrupted, and is not repeated. ' +
      'The job runs again at its next tick.',
  ];
}

const releaseAction = (lock) => ({
  question: 'Force the release of this lock?',
  name: lock.key,
  details: [
    `Held by ${holderOf(lock)}, for ${heldOf(lock)}.`,
    (lock.permits === 1 ? '' : EFFECT_ON_ALL) + EFFECT,
    ...fateOf(lock),
  ],
  confirm: 'Force release',
  path: 'release',
  body: () => ({ key: lock.key, turn: lock.turn }),
  subject: 'lock',
  outcomes: {
    released: 'was released.',
    free: 'was already free.',
    changed: 'has another holder now, so it was not released.',
  },
});

const runAction = ({ name }) => ({
  question: 'Run this job now?',
  name,
  details: [
    'The job runs once, in the process that gets this request. Its schedule stays as it is.',
    'A tick that is due during the run is missed, unless the job has catchUp.',
  ],
  confirm: 'Run now',
  path: 'run',
  body: () => ({ name }),
  subject: 'job',
  outcomes: {
    started: 'was started.',
    requested: 'was asked to run, but is not known to have begun. Check its status and the log.',
    unknown: 'was not started: the process that got the request does not have it.',
    changed: 'was not started: that tick has succeeded in the meantime.',
    overlap: 'was not started: it is running or paused, or other code holds its lock.',
    backend: 'was not started: Redis did not work.',
    closed: 'was not started: the process that got the request is shutting down.',
  },
});

const runAgainAction = (job) => ({
  ...runAction(job),
  question: 'Run this tick again?',
  details: [
    make('span', 'Tick: ', make('strong', makeTime(tickToRepeat(job), WITH_ZONE))),
    'The job runs from the beginning for this tick, in the process that gets this request.',
  ],
  confirm: 'Run again',
  body: () => ({ name: job.name, due: tickToRepeat(job) }),
});

const PAUSES = [
  ['15 minutes', 15],
  ['1 hour', 60],
  ['4 hours', 4 * 60],
  ['12 hours', 12 * 60],
  ['1 day', 24 * 60],
  ['3 days', 3 * 24 * 60],
  ['7 days', 7 * 24 * 60],
];

function makePauseChoice() {
  const options = PAUSES.map(([text, minutes]) => make('option', { value: minutes * MINUTE_MS }, text));
  return make('label', 'Pause for ', make('select', { name: 'ms' }, ...options));
}

const pauseAction = ({ name }) => ({
  question: 'Pause this job on all replicas?',
  name,
  details: [
    makePauseChoice(),
    'The ticks during the pause are reported as missed. After the first one, the job is in trouble until it runs ' +
      'again. If the job has catchUp, the latest tick may run after the pause.',
  ],
  confirm: 'Pause',
  path: 'pause',
  body: (form) => ({ name, ms: Number(form.elements.ms.value) }),
  subject: 'job',
  outcomes: {
    paused: 'was paused.',
    running: 'was not paused: it is running, or other code holds its lock. Try again later.',
    changed: 'was already paused. That pause stays as it is.',
    unknown: 'was not paused: Redis has no record of it.',
  },
});

const resumeAction = ({ name, pausedUntil }) => ({
  question: 'Resume this job?',
  name,
  details: [
    make('span', 'The job is paused until ', makeTime(pausedUntil, WITHOUT_SECONDS), '.'),
    'It runs again at its next tick. If it has catchUp, the latest missed tick may run at once.',
  ],
  confirm: 'Resume',
  path: 'resume',
  body: () => ({ name }),
  subject: 'job',
  outcomes: {
    resumed: 'was resumed.',
    free: 'was no longer paused.',
    running: 'was no longer paused. It is running, and that run goes on.',
    unknown: 'was not resumed: Redis has no record of it.',
  },
});

const JOB_ACTIONS = { run: runAction, runAgain: runAgainAction, pause: pauseAction, resume: resumeAction };

function actionOf(button) {
  const { action } = button.dataset;
  const { key } = button.closest('tr').dataset;
  if (action === 'release') return releaseAction(seen.redis.locks.find((lock) => lock.key === key));
  return JOB_ACTIONS[action](seen.jobs.jobs.find((job) => job.name === key));
}

/** The dialog is outside the part of the page that polls update. Its default is to cancel. */
function ask(action) {
  const cancel = make('button', { value: '', autofocus: '' }, 'Cancel');
  const form = make(
    'form',
    { method: 'dialog' },
    make('h2', { id: 'question' }, action.question),
    make(
      'div',
      { id: 'details' },
      make('p.key', make('bdi', visible(action.name))),
      ...action.details.map((detail) => make('p', detail)),
    ),
    make('p.buttons', cancel, make('button.confirm', { value: 'confirmed' }, action.confirm)),
  );
  const dialog = make('dialog', { 'aria-labelledby': 'question', 'aria-describedby': 'details' }, form);
  dialog.addEventListener('close', () => {
    dialog.remove();
    if (dialog.returnValue === 'confirmed') carryOut(action, form);
  });
  document.body.append(dialog);
  dialog.showModal();
}

async function carryOut({ name, path, body, subject, outcomes }, form) {
  lastOutcome = 'Waiting for the app…';
  show();
  // The row with the button will probably move or disappear.
  byId('outcome').focus();

  const request = { method: 'POST', body: JSON.stringify(body(form)), headers: { 'content-type': 'application/json' } };
  const { outcome, message } = await fetchJson(path, request).catch((error) => error);
  const target = `${subject} ${visible(name)}`;
  // A request that has failed may still have had its effect, so this does not say that nothing has changed.
  const failed = `The request for the ${target} has failed. ${visible(message ?? `The app replied "${outcome}".`)}`;
  lastOutcome = `${clock(Date.now())}: ${outcome in outcomes ? `The ${target} ${outcomes[outcome]}` : failed}`;
  show();
  poll();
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
  const none = `None in this process since ${clock(Math.max(since, Date.now() - 3600000))}.`;
  const list =
    troubles.length > 0 ? make('ul', { id: 'troubles' }, ...troubles.map(makeTrouble)) : make('p.empty', none);
  // A job may have failed in another process or before this hour. An empty list must not seem to deny that.
  const { inTrouble = 0 } = seen.jobs.summary ?? {};
  const link = make('a', { href: '#jobs-title' }, `See also ${count(inTrouble, 'job', 'jobs')} in trouble`);
  return make('div', make('h3', 'Incidents'), list, ...(inTrouble > 0 ? [make('p.note', link)] : []));
}

function makeTrouble({ what, reason, label, key, count: times, at }) {
  const meaning = MEANINGS[`${what} ${reason}`] ?? MEANINGS[what] ?? `${what} ${reason}`;
  const whose = what === 'outage' ? (reason ?? '') : visible(key || label || 'without a label');
  const last = clock(at, 'medium');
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
 * The first line, which answers "is anything wrong?" whatever the filter is. A finding is *trouble*, which is red, or a
 * *doubt*: something that the page cannot see. Screen readers announce each change, so no text here counts seconds.
 */

/** An incident is over when it is recorded. It still counts as trouble for this long, so that somebody sees it. */
const RECENT_MS = 10 * MINUTE_MS;

/** The server caches the lists for longer if a scan is slow. From this time on, the page says so. */
const STALE_MS = 30000;

/** Incidents of jobs are left out, because the status of a job says whether it is still in trouble. */
const ALARMS = {
  lost: ['A lock was lost', 'Locks were lost'],
  unprotected: ['A method ran without its lock', 'Methods ran without their locks'],
  refused: ['A caller was refused a lock', 'Callers were refused locks'],
  outage: ['The connection to Redis failed', 'The connection to Redis failed'],
};

function findOutages() {
  if (failure !== undefined) return [[failure]];
  if (seen.redis.problem !== undefined) return [['The app cannot read the locks from Redis.']];
  return seen.jobs.problem === undefined ? [] : [['The app cannot read the jobs from Redis.']];
}

function findJobsInTrouble() {
  const { inTrouble = 0, names } = seen?.jobs.summary ?? {};
  if (inTrouble === 0) return [];
  return [[`${count(inTrouble, 'job is', 'jobs are')} in trouble: `, ...listNames(names, inTrouble)]];
}

/** Covers each process that has responded lately. A release by force is what an operator wanted. */
function findIncidents() {
  const recent = [...processes.values()]
    .flatMap(({ process }) => process.troubles.filter(({ at }) => process.now - at < RECENT_MS))
    .filter(({ reason }) => reason !== 'forced')
    .sort((one, other) => other.at - one.at);

  return Object.entries(ALARMS).flatMap(([what, [one, several]]) => {
    const [last, ...others] = recent.filter((incident) => incident.what === what);
    if (last === undefined) return [];

    const text = others.length === 0 && last.count === 1 ? `${one} at` : `${several}, most recently at`;
    return [[`${text} ${clock(last.at)}`, ...(last.key ? [': ', makeName(last.key)] : ['.'])]];
  });
}

function findDoubts() {
  const { redis, jobs } = seen;
  const restMs = Math.max(redis.restMs ?? 0, jobs.restMs ?? 0);
  const doubts = [];

  if (isResponseLate) doubts.push('The app is slow to respond, so this page may be out of date.');
  if (jobs.isFromBefore) doubts.push('An older version of the app has responded, so the jobs may be out of date.');
  if (jobs.isCut) doubts.push('Not all jobs were checked: Redis has too many.');
  if (redis.isCut) doubts.push('Not all locks were read: Redis has too many.');
  if (restMs >= STALE_MS) doubts.push(`Scanning Redis is slow, so this page may be ${duration(restMs)} behind.`);
  return doubts.map((doubt) => [doubt]);
}

function describeLastRead() {
  if (lastReadAt === undefined) return ['Trying again.'];
  return [`Trying again. The last complete update was at ${clock(lastReadAt, 'medium')}.`];
}

/** Says what "nothing is wrong" rests on, because incidents are only known for the processes that have responded. */
function describeChecks() {
  const jobs = seen.jobs.hasAny ? 'No job is in trouble. ' : '';
  const where = processes.size === 1 ? nameOf(seen.process) : `the ${processes.size} processes that have responded`;
  return [`${jobs}No lock has failed in the last ${duration(RECENT_MS)} in ${where}.`];
}

/** Returns the tone, and the lines with the most important one first. */
function judge() {
  if (seen === undefined && failure === undefined) return { tone: 'loading', lines: [['Loading…']] };

  const outages = findOutages();
  const troubles = [...findJobsInTrouble(), ...findIncidents()];
  if (outages.length > 0) return { tone: 'trouble', lines: [...outages, describeLastRead(), ...troubles] };

  const doubts = findDoubts();
  const { paused = 0 } = seen.jobs.summary ?? {};
  const pause = `${count(paused, 'job is', 'jobs are')} paused.`;
  const lines = [...troubles, ...doubts, ...(paused > 0 ? [[pause]] : [])];
  if (troubles.length > 0) return { tone: 'trouble', lines };
  if (doubts.length > 0) return { tone: 'doubt', lines };
  if (paused > 0) return { tone: 'paused', lines: [[`Nothing is wrong, but ${pause}`], describeChecks()] };
  return { tone: 'well', lines: [['Nothing is wrong.'], describeChecks()] };
}

function makeFirstLine() {
  const { tone, lines } = judge();
  return make('div', { id: 'state', role: 'status', 'data-tone': tone }, ...lines.map((line) => make('p', ...line)));
}

/*
 * Polls while the page is visible.
 */

const RETRY_MS = 2000;
const LATE_MS = 5000;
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
/** Why the last poll got no data, or `undefined`. */
let failure;
let isResponseLate = false;

async function poll() {
  clearTimeout(timer);
  if (document.hidden) return;

  const request = (latest = {});
  const filter = encodeURIComponent(byId('filter')?.value ?? '');
  const headers = { 'x-filter': filter, 'x-ticks': byId('ticks')?.checked ? 'show' : 'hide' };
  timer = setTimeout(noteLateResponse, LATE_MS);
  const result = await fetchJson('data', { headers }).catch((error) => error);
  if (request !== latest) return;

  clearTimeout(timer);
  isResponseLate = false;
  failure = result.redis === undefined ? (result.message ?? 'The app sent an unexpected answer.') : undefined;
  if (failure === undefined) remember(result);
  show();
  timer = setTimeout(poll, result.redis?.restMs ?? RETRY_MS);
}

/** An app that hangs must not leave "nothing is wrong" on the page until the request times out. */
function noteLateResponse() {
  isResponseLate = true;
  show();
}

/** A process without a response for this long counts as gone. */
const GONE_MS = 120000;

/** By host and pid. Behind a load balancer, each response may come from another process. */
const processes = new Map();

/** The latest response. While Redis is down, it has the locks and jobs that were known before. */
let seen;
/** When a response last had both lists. */
let lastReadAt;
/** The outcome of the last action. */
let lastOutcome = '';

function remember(snapshot) {
  const { problem } = snapshot.redis;
  const redis = problem === undefined ? snapshot.redis : { ...seen?.redis, problem };
  seen = { ...seen, ...snapshot, redis, jobs: latestJobs(snapshot) };
  if (problem === undefined && seen.jobs.problem === undefined) lastReadAt = Date.now();

  processes.set(nameOf(snapshot.process), { process: snapshot.process, at: Date.now() });
  for (const [name, { at }] of processes) if (Date.now() - at >= GONE_MS) processes.delete(name);
}

function latestJobs({ jobs }) {
  // During a deploy, the response may come from a version that lists no jobs, or does not judge them.
  if (jobs?.summary === undefined) return { ...seen?.jobs, isFromBefore: true };
  return jobs.problem === undefined ? jobs : { ...seen?.jobs, problem: jobs.problem };
}

/** Jobs in trouble come first, so that they are on the first screen of a phone. */
function makeSections() {
  const tables = [makeLocks(seen), ...makeJobs(seen)];
  if (seen.jobs.summary?.inTrouble > 0) tables.reverse();
  return [...tables, makeHour()];
}

/** On a phone, the links lead to what is below the first screen. */
function makeToolbar() {
  const filter = { id: 'filter', type: 'search', placeholder: 'Filter', autocomplete: 'off', spellcheck: false };
  const link = (id, text) => make('a', { href: `#${id}`, 'data-key': id }, text);
  const jobs = seen?.jobs.hasAny ? [link('jobs-title', 'Jobs')] : [];
  const links = seen === undefined ? [] : [link('locks-title', 'Locks'), ...jobs, link('process', 'Last hour')];
  return make(
    'div.toolbar',
    make('nav', ...links),
    make('input', { ...filter, 'aria-label': 'Filter by key, metadata, holder or job' }),
  );
}

function show() {
  const focused = document.activeElement;
  const header = make('header', make('h1.unseen', 'Locks and jobs'), makeFirstLine(), makeToolbar());
  const outcome = { id: 'outcome', role: 'status', tabindex: -1, ...(lastOutcome === '' && { hidden: '' }) };
  const main = make('main', make('p', outcome, lastOutcome), ...(seen === undefined ? [] : makeSections()));
  update(byId('page'), make('div', { id: 'page' }, header, main));
  // An element that was moved has lost the focus.
  if (focused !== document.activeElement && focused.isConnected) focused.focus({ preventScroll: true });
}

function onClick({ target }) {
  const { action, fold } = target.dataset;
  if (action !== undefined && !target.hasAttribute('aria-disabled')) ask(actionOf(target));
  if (fold === undefined) return;

  if (!unfolded.delete(fold)) unfolded.add(fold);
  show();
}

function onInput({ target }) {
  // The keys of ticks are the last rows, so a folded table would not show them.
  if (target.id === 'ticks' && target.checked) unfolded.add('locks');

  if (target.id === 'filter' || target.id === 'ticks') poll();
  else show();
}

document.addEventListener('input', onInput);
document.addEventListener('click', onClick);
document.addEventListener('visibilitychange', poll);
NARROW.addEventListener('change', show);
show();
poll();
