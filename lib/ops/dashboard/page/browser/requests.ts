// The requests to the controller. Only this file gives types to the JSON that comes back.
import type { ActionResponse, DashboardData, DashboardQuery, ProblemResponse } from '../../dashboard.js';

export type LockList = DashboardData['redis'];
export type JobList = DashboardData['jobs'];

/** The error of a request, or JSON that does not come from the controller. */
interface Failure {
  readonly message?: string;
}

export type PollResult = DashboardData | (Failure & { readonly redis?: undefined });
export type ActionResult = Partial<ActionResponse> & Failure;

const REQUEST_TIMEOUT_MS = 60000;

/** The address of the page, which a proxy may have changed, with one slash at its end. */
const BASE = location.origin + location.pathname.replace(/[/]*$/, '/');

/** Never rejects. */
export function fetchData({ filter, hidesTicks }: DashboardQuery): Promise<PollResult> {
  const headers = { 'x-filter': encodeURIComponent(filter), 'x-ticks': hidesTicks ? 'hide' : 'show' };
  return fetchJson<DashboardData>('data', { headers }).catch((error: unknown) => error as Error);
}

/** Never rejects. */
export function postAction(path: string, body: object): Promise<ActionResult> {
  const headers = { 'content-type': 'application/json' };
  return fetchJson<ActionResponse>(path, { method: 'POST', body: JSON.stringify(body), headers }).catch(
    (error: unknown) => error as Error,
  );
}

/** Requests have the query of the page, because it may contain a token. */
async function fetchJson<Body>(path: string, options: RequestInit): Promise<Body> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(BASE + path + location.search, { signal, ...options }).catch(() => undefined);
  if (response === undefined) throw new Error('The app is not responding.');

  const body: unknown = await response.json().catch(() => undefined);
  if (response.ok && body !== undefined) return body as Body;

  const problem = (body as Partial<ProblemResponse> | null | undefined)?.problem;
  if (problem !== undefined) throw new Error(problem);

  const isLoggedOut = response.status === 401 || response.status === 403 || response.redirected;
  if (isLoggedOut) throw new Error('You no longer have access. Reload the page.');
  throw new Error(`The app sent an unexpected response (${response.status}).`);
}
