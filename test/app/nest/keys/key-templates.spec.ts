import { beforeAll, describe, expect, it } from '@jest/globals';
import { Controller, Get, Param, Post, Query } from '@nestjs/common';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { startHttpApp, type HttpApp, type HttpAppOptions } from '../../../support/http-app.js';

/** Creates a new class for each test, because each decorator only warns once. */
function controllerWith(key: string) {
  @Controller('orders')
  class Orders {
    @Get(':id')
    @WithLock(key)
    async pay(@Param('id') _id: string, @Query('item') _item: string): Promise<string> {
      return 'paid';
    }
  }
  return Orders;
}

describe('a key template whose value is missing from a request', () => {
  let http: HttpApp;

  const start = async (options: HttpAppOptions): Promise<HttpApp> => (http = await startHttpApp(options));

  const statusOf = async (path: string): Promise<number> => (await fetch(`${http.url}/${path}`)).status;

  it('causes one warning when a request is refused, without the data of the client', async () => {
    const { log } = await start({ controllers: [controllerWith('order:{query.itme}')] });
    expect(log.at('warn')).toEqual([]);
    for (const item of ['secret1', 'secret2']) expect(await statusOf(`orders/1?item=${item}`)).toBe(400);
    expect(log.at('warn')).toEqual([expect.stringMatching(/Orders\.pay .* valid key: \{query\.itme\} .*is undefined/)]);
  });

  it('causes no warning after it has made a key, because then the client is wrong', async () => {
    const { log } = await start({ controllers: [controllerWith('order:{query.item}')] });
    expect(await statusOf('orders/1?item=2')).toBe(200);
    for (const query of ['', '?item=', '?item=2&item='])
      expect([query, await statusOf(`orders/1${query}`)]).toEqual([query, 400]);
    expect(log.at('warn')).toEqual([]);
  });
});

@Controller()
class KeyController {
  @Post('move/:from/:to')
  @WithLock(['stock:{params.from}', 'stock:{params.to}'], { wait: 0 })
  async move(@CurrentLock() { keys }: Lock): Promise<readonly string[]> {
    return keys;
  }

  @Get('raw/*path')
  @WithLock('{params.path}')
  async raw(@CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }

  @Get('copy/:id')
  @WithLock((context) => `order:${{ ...context }.params.id}`)
  async copy(@CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }

  @Get('argument/*path')
  @WithLock('{0}')
  async argument(@Param('path') _path: string[], @CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }
}

describe('a key from a request', () => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ controllers: [KeyController] });
  });

  it.each([
    ['raw/a/b.txt', 'a%,b.txt'],
    ['argument/a/b.txt', 'a%,b.txt'],
  ])('can contain the path of a wildcard: /%s locks %s', async (path, key) => {
    expect(await (await fetch(`${http.url}/${path}`)).text()).toBe(key);
  });

  it('can come from a function that copies its context', async () => {
    expect(await (await fetch(`${http.url}/copy/7`)).text()).toBe('order:7');
  });

  it('can be one of several, which are locked all or none', async () => {
    const move = async (path: string): Promise<unknown> =>
      (await fetch(`${http.url}/move/${path}`, { method: 'POST' })).json();
    expect(await move('b/a')).toEqual(['stock:a', 'stock:b']);
    expect(await move('a%3Ab/a%3Ab')).toEqual(['stock:a%3Ab']);
    const release = await http.takeAsStranger('stock:b');
    expect(await move('b/a')).toMatchObject({ code: 'LOCK_NOT_ACQUIRED' });
    expect(await http.takenKeys()).toEqual(['stock:b']);
    await release();
  });
});
