import { Get, Inject, Post, Req, Res } from '@nestjs/common';
import { unescape } from 'node:querystring';
import { LockKeyError } from '../errors/lock-key.error.js';
import { printValue } from '../errors/print-value.js';
import { RedisLockError } from '../errors/redis-lock.error.js';
import { Dashboard } from './dashboard.js';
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

/** Properties that may name a user, the clearest first. */
const NAMES = ['username', 'email', 'name', 'id', 'sub'];

/** The headers of every response. Nobody may cache or embed keys and metadata. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': POLICY,
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

const READ_ONLY = 'This page is read-only: the app does not allow it to take locks away.';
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
  async release(@Req() request: PageRequest, @Res() response: PageResponse): Promise<void> {
    const [status, body] = await this.#release(request);
    send(response, status, body);
  }

  async #release(request: PageRequest): Promise<[status: number, body: object]> {
    if (!this.dashboard.permissions.allowForceRelease) return [403, { problem: READ_ONLY }];
    if (isFromOtherSite(request)) return [403, { problem: OTHER_SITE }];

    // A form cannot send JSON, and a script of another site only can if the app allows it.
    const isJson = String(request.headers['content-type']).startsWith('application/json');
    if (!isJson) return [415, { problem: 'Send JSON.' }];

    const { key, turn } = (request.body ?? {}) as Readonly<Record<string, unknown>>;
    if (typeof key !== 'string' || typeof turn !== 'string') return [400, { problem: NO_LOCK }];

    try {
      return [200, { outcome: await this.dashboard.forceRelease({ key, turn }, senderOf(request)) }];
    } catch (error) {
      if (!(error instanceof RedisLockError)) throw error;
      return [error instanceof LockKeyError ? 400 : 503, { problem: error.message }];
    }
  }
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
  return `${name === undefined ? 'somebody' : printValue(name)} from ${ip}`;
}

/** @param body - a page, or what becomes JSON. */
function send(response: PageResponse, status: number, body: string | object): void {
  const isPage = typeof body === 'string';

  response.status(status);
  response.header('content-type', `${isPage ? 'text/html' : 'application/json'}; charset=utf-8`);
  for (const [name, value] of Object.entries(HEADERS)) response.header(name, value);
  response.send(isPage ? body : JSON.stringify(body));
}
