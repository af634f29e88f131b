import type { LockKeyContext } from '../../../api/interfaces/with-lock-options.interface.js';
import { lockLog } from '../../events/redis-lock.logger.js';
import { escape } from '../key/key-parts.js';

/** The fields that are read from an Express or Fastify request. Only Fastify's also has a `raw` property. */
interface HttpRequest {
  readonly ip?: string;
  readonly headers?: Record<string, unknown>;
  readonly socket?: { readonly remoteAddress?: string; readonly server?: object };
}

const warnedServers = new WeakSet();

/**
 * Warns once per server if a key contains a reverse proxy's IP address instead of the client's. All clients behind the
 * proxy then share one lock. `request.ip` is only the client's address if the app is configured to trust the proxy.
 */
export function warnOfReverseProxy(context: LockKeyContext, key: string | readonly string[]): void {
  const request = (context.request ?? {}) as HttpRequest;
  const isForwarded = (request.headers?.['x-forwarded-for'] ?? request.headers?.forwarded) !== undefined;
  if (!isForwarded) return;

  const { remoteAddress: proxy, server } = request.socket ?? {};
  if (proxy === undefined || server === undefined) return;

  const isProxyTrusted = request.ip !== proxy;
  if (isProxyTrusted || warnedServers.has(server)) return;

  const keyHasProxy = [key].flat().some((each) => each.includes(proxy) || each.includes(escape(proxy, '')));
  if (!keyHasProxy) return;

  warnedServers.add(server);

  // Advise trusting a specific address: with `true` or a hop count, a client may be able to spoof its IP. Do not fill
  // in this request's peer address, because the peer may just be a client that sent `X-Forwarded-For` itself.
  const trusted = "'<address or subnet of the proxy>'";
  const remedy =
    'raw' in request
      ? `new FastifyAdapter({ trustProxy: ${trusted} })`
      : `app.set('trust proxy', ${trusted}), on an app from NestFactory.create<NestExpressApplication>()`;
  lockLog.proxyAsClient(context.target, remedy);
}
