import { request as sendRequest, type IncomingMessage, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream';
import type { ShopChild } from '../launcher/shop-child.js';
import type { EventFeed } from './event-feed.js';

type Request = IncomingMessage & { readonly originalUrl: string };

/** Forwards dashboard requests to the first shop that is up. It does not retry, because the dashboard polls anyway. */
export function proxyToShop(shops: readonly ShopChild[], feed: EventFeed) {
  return async (request: Request, response: ServerResponse): Promise<void> => {
    const refuse = (): unknown =>
      response.writeHead(503, { 'content-type': 'application/json' }).end('{"problem":"No shop is running."}');
    const shop = shops.find(({ name }) => feed.isUp(name));
    if (shop === undefined) return void refuse();
    const { method, headers, originalUrl: path } = request;
    const forwarded = sendRequest(await shop.url, { path, method, headers }, (shopResponse) => {
      response.writeHead(shopResponse.statusCode as number, shopResponse.headers);
      pipeline(shopResponse, response, () => undefined); // The browser may disconnect, or the shop die.
    });
    forwarded.on('error', () => response.headersSent || refuse());
    request.pipe(forwarded);
  };
}
