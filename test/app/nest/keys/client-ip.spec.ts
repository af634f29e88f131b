import { describe, expect, it } from '@jest/globals';
import { Controller, Get, Ip } from '@nestjs/common';
import type { AbstractHttpAdapter } from '@nestjs/core';
import { CurrentLock, WithLock, type Lock } from 'nestjs-redis-lock';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';

@Controller()
class Visits {
  @Get('template')
  @WithLock('visit:{ip}')
  async byTemplate(@CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }

  @Get('argument')
  @WithLock('visit:{0}')
  async byArgument(@Ip() _ip: string, @CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }

  @Get('function')
  @WithLock(({ ip }) => `visit:${ip}`)
  async byFunction(@CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }

  @Get('other')
  @WithLock('visit')
  async other(@CurrentLock() { key }: Lock): Promise<string> {
    return key;
  }
}

const TRUST: Readonly<
  Record<string, { readonly remedy: RegExp; readonly adapter: (proxy: string) => Promise<AbstractHttpAdapter> }>
> = {
  Express: {
    remedy: /'trust proxy', '/u,
    adapter: async (proxy) => {
      const { ExpressAdapter } = await import('@nestjs/platform-express');
      const adapter = new ExpressAdapter();
      adapter.set('trust proxy', proxy);
      return adapter;
    },
  },
  Fastify: {
    remedy: /trustProxy: '/u,
    adapter: async (proxy) => {
      const { FastifyAdapter } = await import('@nestjs/platform-fastify');
      return new FastifyAdapter({ trustProxy: proxy });
    },
  },
};

describe.each(PLATFORMS)('the address of a client as a key, on $platform', ({ platform, adapter }) => {
  let http: HttpApp;
  const { remedy, adapter: trusting } = TRUST[platform]!;
  const visit = async (path: string, headers = {}): Promise<string> =>
    (await fetch(`${http.url}/${path}`, { headers })).text();

  it.each(['template', 'argument', 'function'])('causes one warning if it is that of a proxy (%s)', async (path) => {
    http = await startHttpApp({ adapter, controllers: [Visits] });
    expect(await visit(path)).toContain('127.0.0.1');
    await visit('other', { 'x-forwarded-for': '192.0.2.7' });
    expect(http.log.at('warn')).toEqual([]);
    await visit(path, { forwarded: 'for=192.0.2.7' });
    await visit(path, { 'x-forwarded-for': '192.0.2.7' });
    expect(http.log.at('warn')).toEqual([expect.stringMatching(remedy)]);
  });

  it('is that of the client if the app trusts its proxy', async () => {
    const adapter = await trusting('127.0.0.1');
    http = await startHttpApp({ adapter: () => adapter, controllers: [Visits] });
    expect(await visit('template', { 'x-forwarded-for': '192.0.2.7' })).toBe('visit:192.0.2.7');
    expect(http.log.at('warn')).toEqual([]);
  });

  it.each([
    ['through the proxy', '127.0.0.0/8', 'visit:192.0.2.7'],
    ['past the proxy', '192.0.2.1', 'visit:127.0.0.1'],
  ])('cannot be chosen by a client that comes %s', async (_, proxy, key) => {
    const adapter = await trusting(proxy);
    http = await startHttpApp({ adapter: () => adapter, controllers: [Visits] });
    expect(await visit('template', { 'x-forwarded-for': '192.0.2.99, 192.0.2.7' })).toBe(key);
  });
});
