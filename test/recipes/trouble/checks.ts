import type { Reply, Run } from './journal.js';
import type { Check, History } from './row.js';

/** Clients retry after these HTTP statuses, so a request that gets one must not have done its work. */
const REFUSALS = [409, 429, 503];

export const accepted = ({ replies }: History): Reply[] =>
  replies.filter(({ status }) => status >= 200 && status < 300);

export const isDone = ({ runs }: History, id: string | number): boolean =>
  runs.some((run) => run.id === String(id) && run.outcome === 'done');

const keptLock = (run: Run): boolean => run.outcome !== 'unfinished' && !run.hasLostLock;

/** Each task whose caller got no error is done. */
export const nothingLost =
  (idOf: (task: number) => string | number = String): Check =>
  (history) =>
    accepted(history)
      .filter(({ task }) => !isDone(history, idOf(task)))
      .map(({ task }) => `task ${task} was accepted, but not done`);

export const nothingRepeated: Check = ({ runs }) =>
  runs
    .filter(({ outcome }) => outcome === 'done')
    .map(({ id }) => id)
    .filter((id, index, ids) => ids.indexOf(id) < index)
    .map((id) => `${id} was repeated`);

export const nothingCutOff: Check = ({ runs }) =>
  runs.filter(({ outcome }) => outcome === 'unfinished').map(({ id }) => `${id} was cut off`);

export const refusalsDoNothing: Check = (history) =>
  history.replies
    .filter(({ task, status }) => REFUSALS.includes(status) && isDone(history, task))
    .map(({ task, status }) => `task ${task} was done, but got a ${status}`);

export const noServerErrors: Check = ({ replies }) =>
  replies.filter(({ status }) => status === 500).map(({ task }) => `task ${task} got a 500`);

/** Applies a check only to the runs that finished without losing their lock. */
export const unlessLockIsLost =
  (check: Check): Check =>
  (history) =>
    check({ ...history, runs: history.runs.filter(keptLock) });

/** Skips a check if the work outlasts `shutdownGrace`, because the recipe promises nothing in that case. */
export const unlessGraceEnds =
  (check: Check): Check =>
  (history) =>
    history.outlastsGrace ? [] : check(history);

/** At most `limit` holders work on a resource at a time. */
export const atMost = (limit: number): Check =>
  unlessLockIsLost(({ runs }) =>
    runs.flatMap(({ id, resource, begin }) => {
      const holders = runs.filter((run) => run.resource === resource && run.begin <= begin && begin < run.end);
      return holders.length > limit ? [`${id} was one of ${holders.length} holders`] : [];
    }),
  );

export const EXACTLY_ONCE: readonly Check[] = [nothingLost(), nothingRepeated, nothingCutOff, refusalsDoNothing];
