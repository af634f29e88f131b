import { Get, Inject, Post, Req, Res } from '@nestjs/common';
import { unescape } from 'node:querystring';
import { fullMessageOf } from '../../api/errors/full-message.js';
import { LockKeyError } from '../../api/errors/lock-key.error.js';
import { printValue } from '../../api/errors/print-value.js';
import { RedisLockError } from '../../api/errors/redis-lock.error.js';
import {
  Dashboard,
  type ActionResponse,
  type DashboardData,
  type Permissions,
  type ProblemResponse,
} from './dashboard.js';
import { MAX_PAUSE_MS } from './job-control.js';
import { PAGE, POLICY } from './page/page.js';

/** The common part of the requests of Express and Fastify. */
interface PageRequest {
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body?: unknown;
  readonly ip?: string;
  /** Set by guards. */
  readonly user?: unknown;
}

/** The common part of their responses. */
interface PageResponse {
  status(code: number): unknown;
  header(name: string, value: string): unknown;
  send(body: string): unknown;
}

type Body = Readonly<Record<string, unknown>>;

/** Reads the body of a request, does what it asks for, and resolves with the outcome. */
type Action = (body: Body, operator: string) => Promise<string>;

/** The body of a request lacks a field, or has a wrong one. */
class BadBody extends Error {}

/** The latest time that a `Date` can have. */
const MAX_DATE_MS = 8.64e15;

/** Properties that may name a user, the clearest first. */
const NAMES = ['username', 'email', 'name', 'id', 'sub', 'userId'];

/** The headers of every response. Nobody may cache or embed keys and metadata. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': POLICY,
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

const NOT_ALLOWED: Record<keyof Permissions, string> = {
  allowForceRelease:
    'This page is read-only for locks: the app does not allow it to take locks away. ' +
    'To allow that, pass allowForceRelease: true to RedisLockDashboardModule.forRoot().',
  allowJobControl:
    'This page is read-only for jobs: the app does not allow it to run, pause or resume them. ' +
    'To allow that, pass allowJobControl: true to RedisLockDashboardModule.forRoot().',
};
const NO_JOB = 'The request does not name a job. The app has to parse JSON: see its option bodyParser.';
const NO_LOCK = 'The request does not name a lock. The app has to parse JSON: see its option bodyParser.';
const OTHER_SITE =
  'The request seems to come from a page of another site. ' +
  'If there is a proxy without TLS, it has to pass on the Host header.';

/**
 * The routes of the page. They use request and response directly, because pipes and interceptors of the app may refuse
 * a body or wrap a response.
 */
export class DashboardController {
  constructor(@Inject(Dashboard) private readonly dashboard: Dashboard) {}

  @Get()
  page(@Res() response: PageResponse): void {
    send(response, 200, PAGE);
  }

  @Get('data')
  async data(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    if (isFromOtherSite(request)) {
      send(response, 403, { problem: OTHER_SITE });
      return;
    }

    // The filter is in a header, because proxies log URLs, and a key may be personal data.
    const filter = unescape(String(request.headers['x-filter'] ?? ''));
    const hidesTicks = request.headers['x-ticks'] === 'hide';
    send(response, 200, await this.dashboard.snapshot({ filter, hidesTicks }));
  }

  @Post('release')
  release(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    return this.#act(request, response, 'allowForceRelease', ({ key, turn }, operator) => {
      if (typeof key !== 'string' || typeof turn !== 'string') throw new BadBody(NO_LOCK);

      return this.dashboard.forceRelease({ key, turn }, operator);
    });
  }

  @Post('run')
  run(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    return this.#act(request, response, 'allowJobControl', (body, operator) => {
      const [name, due] = [nameIn(body), dueIn(body)];
      return this.dashboard.controlJob((jobs) => jobs.run(name, due, operator));
    });
  }

  @Post('pause')
  pause(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    return this.#act(request, response, 'allowJobControl', (body, operator) => {
      const [name, ms] = [nameIn(body), pauseMsIn(body)];
      return this.dashboard.controlJob((jobs) => jobs.pause(name, ms, operator));
    });
  }

  @Post('resume')
  resume(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    return this.#act(request, response, 'allowJobControl', (body, operator) => {
      const name = nameIn(body);
      return this.dashboard.controlJob((jobs) => jobs.resume(name, operator));
    });
  }

  /** All routes that change something go through here, so that they have the same protection. */
  async #act(request: PageRequest, response: PageResponse, option: keyof Permissions, action: Action): Promise<void> {
    const [status, body] = await this.#replyTo(request, option, action);
    send(response, status, body);
  }

  async #replyTo(
    request: PageRequest,
    option: keyof Permissions,
    action: Action,
  ): Promise<[status: number, body: ActionResponse | ProblemResponse]> {
    if (!this.dashboard.permissions[option]) return [403, { problem: NOT_ALLOWED[option] }];
    if (isFromOtherSite(request)) return [403, { problem: OTHER_SITE }];

    // A form cannot send JSON, and a script of another site only can if the app allows it.
    const isJson = String(request.headers['content-type']).startsWith('application/json');
    if (!isJson) return [415, { problem: 'Send JSON.' }];

    try {
      return [200, { outcome: await action((request.body ?? {}) as Body, senderOf(request)) }];
    } catch (error) {
      if (error instanceof BadBody || error instanceof LockKeyError) return [400, { problem: error.message }];
      if (error instanceof RedisLockError) return [503, { problem: fullMessageOf(error) }];
      throw error;
    }
  }
}

function nameIn({ name }: Body): string {
  if (typeof name !== 'string') throw new BadBody(NO_JOB);
  return name;
}

function dueIn({ due }: Body): number | undefined {
  if (due === undefined || due === null) return undefined;
  if (isIntegerIn(due, 0, MAX_DATE_MS)) return due;

  throw new BadBody(`"due" is ${printValue(due)}. Pass the tick in milliseconds since 1970, or leave it out.`);
}

function pauseMsIn({ ms }: Body): number {
  if (isIntegerIn(ms, 1, MAX_PAUSE_MS)) return ms;

  throw new BadBody(`"ms" is ${printValue(ms)}. Pass whole milliseconds from 1 to ${MAX_PAUSE_MS}, which is a week.`);
}

function isIntegerIn(value: unknown, min: number, max: number): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
}

/**
 * Whether a page of another site sent the request. Browsers say so in a header, but not to servers without TLS. There,
 * the address of the page has to be that of the server. Clients other than browsers send neither header, and have no
 * cookies that a page could misuse.
 */
function isFromOtherSite({ headers }: PageRequest): boolean {
  const site = headers['sec-fetch-site'];
  if (site !== undefined) return site !== 'same-origin' && site !== 'none';

  const { origin, host = headers[':authority'] } = headers;
  return origin !== undefined && String(origin).replace(/^https?:\/\//u, '') !== host;
}

/** Names the sender of the request for the log, as far as the app knows it. */
function senderOf({ user, ip = 'an unknown address' }: PageRequest): string {
  const known = typeof user === 'object' && user !== null ? (user as Readonly<Record<string, unknown>>) : { id: user };
  const name = NAMES.map((each) => known[each]).find((each) => ['string', 'number'].includes(typeof each));
  return `${name === undefined ? 'an unnamed operator' : printValue(name)} from ${ip}`;
}

/** @param body - a page, or what becomes JSON. */
function send(
  response: PageResponse,
  status: number,
  body: string | DashboardData | ActionResponse | ProblemResponse,
): void {
  const isPage = typeof body === 'string';

  response.status(status);
  response.header('content-type', `${isPage ? 'text/html' : 'application/json'}; charset=utf-8`);
  for (const [name, value] of Object.entries(HEADERS)) response.header(name, value);
  response.send(isPage ? body : JSON.stringify(body));
}
