import { HttpException, Injectable } from '@nestjs/common';
import type { ShopEvent } from '../control/shop-event.js';

/** Sends requests from a shop to the control server. */
@Injectable()
export class ControlClient {
  /** Shows an event on the page. Resolves when it was delivered, so that events keep their order. */
  async report(event: ShopEvent): Promise<void> {
    await this.post('feed', event);
  }

  /** @throws {HttpException} when the request is refused. */
  async post(path: string, body: object): Promise<unknown> {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${process.env.CONTROL_URL}/${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    const text = await response.text();
    const content: unknown = text === '' ? undefined : JSON.parse(text);
    if (!response.ok) throw new HttpException(content as object, response.status);
    return content;
  }
}
