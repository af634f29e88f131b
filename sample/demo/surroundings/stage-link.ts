import { HttpException, Injectable } from '@nestjs/common';
import type { ShopEvent } from '../stage/shop-event.js';

/** Sends requests from a shop to the process of the page. */
@Injectable()
export class StageLink {
  /** Shows an event on the page. Resolves when it was delivered, so that events keep their order. */
  async report(event: ShopEvent): Promise<void> {
    await this.post('news', event);
  }

  /** @throws {HttpException} when the request is refused. */
  async post(path: string, body: object): Promise<unknown> {
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(`${process.env.STAGE_URL}/${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    const text = await answer.text();
    const content: unknown = text === '' ? undefined : JSON.parse(text);
    if (!answer.ok) throw new HttpException(content as object, answer.status);
    return content;
  }
}
