import { once } from 'node:events';
import { request, type IncomingMessage, type Server } from 'node:http';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { Body, Controller, Post, UseInterceptors } from '@nestjs/common';
import { FileInterceptor } from '@nestjs/platform-express';
import { CurrentLock, lockKey, WithLock, type Lock } from 'nestjs-redis-lock';
import { eventually } from '../../../support/eventually.js';
import { startHttpApp, type HttpApp } from '../../../support/http-app.js';

/** A decorator warns only once, so each test needs a new class. */
function createController() {
  @Controller()
  class Albums {
    @Post('lock-below/body')
    @UseInterceptors(FileInterceptor('file'))
    @WithLock('album:{body.album}')
    async belowByBody(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-below/function')
    @UseInterceptors(FileInterceptor('file'))
    @WithLock(({ body }) => lockKey`album:${body.album}`)
    async belowByFunction(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-below/query')
    @UseInterceptors(FileInterceptor('file'))
    @WithLock('album:{query.album}')
    async belowByQuery(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-below/argument')
    @UseInterceptors(FileInterceptor('file'))
    @WithLock('album:{0}')
    async belowByArgument(@Body('album') _album: string, @CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-below/:id')
    @UseInterceptors(FileInterceptor('file'))
    @WithLock('album:{params.id}')
    async belowByRoute(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-above/body')
    @WithLock('album:{body.album}')
    @UseInterceptors(FileInterceptor('file'))
    async aboveByBody(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-above/function')
    @WithLock(({ body }) => lockKey`album:${body.album}`)
    @UseInterceptors(FileInterceptor('file'))
    async aboveByFunction(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }

    @Post('lock-above/:id')
    @WithLock('album:{params.id}')
    @UseInterceptors(FileInterceptor('file'))
    async aboveByRoute(@CurrentLock() { key }: Lock): Promise<string> {
      return key;
    }
  }
  return Albums;
}

function formWith(field: string): FormData {
  const form = new FormData();
  form.set(field, '7');
  form.set('file', new Blob(['photo']));
  return form;
}

describe('an upload', () => {
  let http: HttpApp;
  const post = (path: string, body: FormData | string = formWith('album')): Promise<Response> =>
    fetch(`${http.url}/${path}`, { method: 'POST', body });

  beforeEach(async () => {
    http = await startHttpApp({ controllers: [createController()] });
  });

  it.each(['body', 'function'])('has no key below its interceptor, which the warning names (%s)', async (path) => {
    expect((await post(`lock-below/${path}`)).ok).toBe(false);
    expect(http.log.at('warn')).toEqual([expect.stringContaining('FileInterceptor')]);
  });

  it.each(['lock-above/body', 'lock-above/function', 'lock-below/argument'])(
    'is locked by a field at %s',
    async (path) => {
      expect(await (await post(path)).text()).toBe('album:7');
      expect(http.log.at('warn')).toEqual([]);
    },
  );

  it.each<[string, string, FormData | string]>([
    ['the client left the field out', 'lock-above/body', formWith('other')],
    ['the key does not use the body', 'lock-below/query', formWith('album')],
    ['the body is not multipart', 'lock-below/body', 'text'],
  ])('does not blame the interceptor if %s', async (_, path, body) => {
    expect((await post(path, body)).status).toBe(400);
    expect(http.log.at('warn')).toEqual([expect.not.stringContaining('FileInterceptor')]);
  });

  it.each<[string, string[]]>([
    ['lock-below/7', ['album:7']],
    ['lock-above/7', []],
    ['lock-below/argument', []],
  ])('that stalls at %s holds the keys %j', async (path, keys) => {
    const headers = { 'content-type': 'multipart/form-data; boundary=b' };
    const upload = request(`${http.url}/${path}`, { method: 'POST', headers });
    upload.write('--b\r\nContent-Disposition: form-data; name="album"\r\n\r\n7');
    const [received] = (await once(http.app.getHttpServer() as Server, 'request')) as [IncomingMessage];
    await eventually(() => received.readableDidRead);

    const taken = await http.takenKeys();
    const [response] = (await once(upload.end('\r\n--b--\r\n'), 'response')) as [IncomingMessage];

    expect(taken).toEqual(keys);
    expect(response.resume().statusCode).toBe(201);
  });
});
