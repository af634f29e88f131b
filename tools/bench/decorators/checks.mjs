import { keyOf } from './terms.mjs';

const yes = (is) => (is ? 'yes' : 'no');
const each = (...facts) => facts.map((fact) => (typeof fact === 'boolean' ? yes(fact) : fact)).join(' / ');
const isOk = ({ status }) => status === 200;

/** The answer to a client in one word. */
const answered = ({ status, hangs, broken }) => (hangs ? 'hangs' : String(status ?? broken));

function codeOf({ body }) {
  try {
    return JSON.parse(body).code;
  } catch {
    return undefined;
  }
}

function busy({ first, overlapped, second }) {
  if (overlapped === undefined) return answered(first);
  if (overlapped) return 'no lock';
  const parts = [answered(second)];
  if (second.retryAfter !== undefined) parts.push('`Retry-After`');
  if (second.body?.includes(keyOf(''))) parts.push('names the key');
  return parts.join(', ');
}

function down({ first }, { second = {} }) {
  const isSame = first.status === second.status && codeOf(first) === codeOf(second);
  return `${answered(first)}${isSame ? ', like taken' : ''}`;
}

/** Whether the other caller was locked out until the work ended, and got the lock afterwards. */
function held({ first, overlapped, later }) {
  return overlapped === undefined ? answered(first) : !overlapped && isOk(first) && isOk(later);
}

function afterLoss(answers) {
  const worse = answers.find((answer) => !isOk(answer));
  return worse === undefined ? 'yes' : answered(worse);
}

const ran = (runs) => runs.some((count) => count > 0);

function replica({ above, below, hasErrors }) {
  const most = Math.max(...above, ...below);
  if (most > 1) return `runs it ${most} times`;
  return yes(!hasErrors && [above, below].filter(ran).every((runs) => runs.every((count) => count === 1)));
}

function shutdown({ holder, waiter, finished, hasEnded, keysLeft }) {
  return hasEnded ? each(isOk(holder), finished, isOk(waiter), keysLeft) : 'hangs';
}

/**
 * The rows of the table. `cell()` summarises what happened in the `scenes`, and `wanted` is the cell of our package.
 */
export const CHECKS = Object.entries({
  route: {
    title: 'Above / below `@Get()`: the route responds',
    scenes: ['routes'],
    cell: ({ routes }) => each(isOk(routes.above), isOk(routes.below)),
    wanted: 'yes / yes',
  },
  guard: {
    title: 'Guards see roles that are set below it',
    scenes: ['routes'],
    cell: ({ routes }) => yes(isOk(routes.guarded) && routes.refused.status === 403),
    wanted: 'yes',
  },
  exception: {
    title: "The handler's `NotFoundException` arrives as",
    scenes: ['routes'],
    cell: ({ routes }) => answered(routes.missing),
    wanted: '404',
  },
  busy: {
    title: 'Lock taken: the client gets',
    scenes: ['busy'],
    cell: (seen) => busy(seen.busy),
    wanted: '409',
  },
  down: {
    title: 'Redis is down: the client gets',
    scenes: ['busy', 'down'],
    cell: (seen) => down(seen.down, seen.busy),
    wanted: '503',
  },
  end: {
    title: 'Held to the end of an Observable / a `StreamableFile`',
    scenes: ['observable', 'stream'],
    cell: ({ observable, stream }) => each(held(observable), held(stream)),
    wanted: 'yes / yes',
  },
  renewal: {
    title: 'Held while the work outlasts the lease',
    scenes: ['lease'],
    cell: ({ lease }) => each(held(lease)),
    wanted: 'yes',
  },
  notified: {
    title: 'Lost: the handler is notified',
    scenes: ['loss'],
    cell: ({ loss }) => (loss.canNotify ? yes(loss.notified) : '–'),
    wanted: 'yes',
  },
  answer: {
    title: 'Lost: the client still gets the response',
    scenes: ['loss', 'lease'],
    cell: ({ loss, lease }) => afterLoss([loss.first, lease.first]),
    wanted: 'yes',
  },
  cron: {
    title: 'Above / below `@Cron()`: the job runs',
    scenes: ['cron'],
    cell: ({ cron }) => each(ran(cron.above), ran(cron.below)),
    wanted: 'yes / yes',
  },
  replica: {
    title: 'A second replica skips the job, without an error',
    scenes: ['cron'],
    cell: ({ cron }) => replica(cron),
    wanted: 'yes',
  },
  shutdown: {
    title: 'SIGTERM: a handler / a job may finish / a waiting request gets its turn / keys left behind',
    scenes: ['shutdown'],
    cell: (seen) => shutdown(seen.shutdown),
    wanted: 'yes / yes / yes / 0',
  },
}).map(([name, check]) => ({ name, ...check }));
