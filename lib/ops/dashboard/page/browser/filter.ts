// The filter in the toolbar.
import { findJobs, findRows } from '../../row-filter.js';
import { failure, isResponseLate, type Seen } from './page-state.js';

/** The filter is kept for this tab, and not in the URL, because a key may be personal data. */
const STORAGE_KEY = `nestjs-redis-lock:filter:${location.pathname}`;

const input = (): HTMLInputElement | null => document.querySelector('#filter');

export const filterText = (): string => input()?.value ?? '';

export const isFiltered = (): boolean => filterText().trim() !== '';

/** Sets the filter, and saves it for this tab. Without `text`, restores the saved filter, as after a reload. */
export function setFilter(text = withStorage((storage) => storage.getItem(STORAGE_KEY)) ?? ''): void {
  const element = input();
  if (element !== null && element.value !== text) element.value = text;
  withStorage((storage) => storage.setItem(STORAGE_KEY, text));
}

/** A browser that blocks cookies throws on any access to the storage. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}

/**
 * Normally the server filters the lists. If it has failed or is late, this filters the rows of the last response
 * instead. An earlier filter may have removed rows from that response, so the result may be incomplete.
 */
export function withFilter(seen: Seen): Seen {
  const filter = { text: filterText(), keyPrefix: seen.location?.keyPrefix };
  const isOld = (problem: string | undefined): boolean => (problem ?? failure) !== undefined || isResponseLate;
  let { redis, jobs } = seen;

  if (redis.list !== undefined && isOld(redis.problem)) {
    const locks = findRows(redis.list.locks, filter);
    redis = { ...redis, isLeftover: true, list: { ...redis.list, locks, total: locks.length } };
  }
  if (jobs.list !== undefined && isOld(jobs.problem)) {
    const rows = findJobs(jobs.list.jobs, filter);
    jobs = { ...jobs, isLeftover: true, list: { ...jobs.list, jobs: rows, total: rows.length } };
  }
  return { ...seen, redis, jobs };
}
