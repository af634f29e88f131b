/** The table of the jobs in Redis. An app without jobs does not get it. */
export const JOBS = /* js */ `
const JOB_STATES = { running: 'Running', succeeded: 'Succeeded', failed: 'Failed', interrupted: 'Interrupted' };

/** A longer table scrolls in a box, so that the rest of the page stays within reach. */
const MAX_UNBOXED_JOBS = 20;

/** Performance: toLocaleString() would make a new formatter for each of up to 1,000 cells. */
const DATE_AND_TIME = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'medium' });

const makeTime = (at) => make('time.more', { datetime: new Date(at).toISOString() }, DATE_AND_TIME.format(at));

function describeLastRun({ lastRun }, now) {
  if (lastRun === null) return ['not yet'];
  return [make('span', duration(Math.max(0, now - lastRun.startedAt)) + ' ago'), makeTime(lastRun.startedAt)];
}

function describeOutcome({ lastRun }) {
  if (lastRun === null) return ['–'];
  const { state, attempt } = lastRun;
  const isBad = state === 'failed' || state === 'interrupted';
  return [make(isBad ? 'strong' : 'span', JOB_STATES[state]), make('span.more', attempt > 1 ? 'attempt ' + attempt : '')];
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
  if (overdueMs > 0) return [make('strong', 'Overdue by ' + duration(overdueMs)), makeTime(nextTick)];
  return [make('span', nextTick > now ? 'in ' + duration(nextTick - now) : 'about now'), makeTime(nextTick)];
}

/** The tick is what an operator needs to run it again. */
const makeTick = (due) => make('span.more', 'Tick: ' + new Date(due).toISOString());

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
  const part = (number, words) => (number > 0 ? ', ' + number.toLocaleString('en') + ' ' + words : '');
  const late = part(overdue, 'overdue') + part(missed, 'with a missed tick');
  const failed = part(inTrouble - overdue - missed, 'failed or interrupted');
  const shown = total > jobs.length ? '. The table shows ' + jobs.length + ', those in trouble first' : '';
  const more = isCut ? '. Redis has more jobs, which were not searched' : '';
  return 'All processes: ' + found + late + failed + shown + more;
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
    ...(problem ? [make('p.problem', visible(problem) + ' Trying again.')] : []),
    total ? makeJobTable(jobs, process.now) : make('p.empty', none),
  );
  return [section];
}
`;
