import { request as ask, type IncomingMessage, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream';
import type { ShopChild } from '../launcher/shop-child.js';
import type { News } from './news.js';

type Request = IncomingMessage & { readonly originalUrl: string };

/** Passes requests for the dashboard to the first shop that is up, as a load balancer does. The page repeats them. */
export function passToShop(shops: readonly ShopChild[], news: News) {
  return async (request: Request, response: ServerResponse): Promise<void> => {
    const refuse = (): unknown =>
      response.writeHead(503, { 'content-type': 'application/json' }).end('{"problem":"No shop is running."}');
    const shop = shops.find(({ name }) => news.isUp(name));
    if (shop === undefined) return void refuse();
    const { method, headers, originalUrl: path } = request;
    const passed = ask(await shop.url, { path, method, headers }, (answer) => {
      response.writeHead(answer.statusCode as number, answer.headers);
      pipeline(answer, response, () => undefined); // The browser may disconnect, or the shop die.
    });
    passed.on('error', () => response.headersSent || refuse());
    request.pipe(passed);
  };
}
