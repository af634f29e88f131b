import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { PassThrough, Readable } from 'node:stream';
import { Controller, Get, Res, Sse, StreamableFile, UseInterceptors, type NestInterceptor } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { concat, EMPTY, from, map, mergeMap, NEVER, of, type Observable } from 'rxjs';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';
import { openEvents } from '../../../support/server-sent-events.js';

let source: PassThrough;

async function* chunks(): AsyncGenerator<string> {
  for await (const chunk of source) yield String(chunk);
}

async function toText(): Promise<string> {
  let text = '';
  for await (const chunk of chunks()) text += chunk;
  return text;
}

/** The members of the Express and Fastify response objects that these handlers use. */
interface OwnResponse {
  readonly raw?: NodeJS.WritableStream;
  send(body: unknown): unknown;
}

const nodeOf = (response: OwnResponse): NodeJS.WritableStream =>
  response.raw ?? (response as unknown as NodeJS.WritableStream);

/** Calls the function that a handler returns, like the interceptor of ts-rest. */
const calling: NestInterceptor = {
  intercept: (_, next) => next.handle().pipe(mergeMap(async (work: () => unknown) => work())),
};

const replacing: NestInterceptor = { intercept: (_, next) => next.handle().pipe(map(() => 'another')) };

@Controller()
class DownloadController {
  @Get('function')
  @WithLock('it')
  @UseInterceptors(calling)
  async function(): Promise<() => Promise<string>> {
    return toText;
  }

  @Get('file')
  @WithLock('it')
  async file(): Promise<StreamableFile> {
    return new StreamableFile(source);
  }

  @Get('generator')
  @WithLock('it')
  async *generator(): AsyncGenerator<string> {
    yield* chunks();
  }

  @Get('readable')
  @WithLock('it')
  async readable(): Promise<Readable> {
    return Readable.from(chunks());
  }

  @Get('web-response')
  @WithLock('it')
  async webResponse(): Promise<Response> {
    return new Response(Readable.toWeb(source));
  }

  @Get('piped')
  @WithLock('it')
  async piped(@Res() response: OwnResponse): Promise<void> {
    source.pipe(nodeOf(response));
  }

  @Get('file-until-return')
  @WithLock('it', { until: 'return' })
  async fileUntilReturn(): Promise<StreamableFile> {
    return new StreamableFile(source);
  }

  @Get('answered-early')
  @WithLock('it')
  async answeredEarly(@Res() response: OwnResponse): Promise<void> {
    response.send('early');
    await toText();
  }

  @Get('passed-through')
  @WithLock('it')
  async passedThrough(@Res({ passthrough: true }) _response: OwnResponse): Promise<string> {
    return 'by Nest';
  }

  @Get('replaced')
  @WithLock('it')
  @UseInterceptors(replacing)
  async replaced(): Promise<StreamableFile> {
    return new StreamableFile(source);
  }

  @Sse('events')
  @WithLock('it', { wait: 0 })
  events(): Observable<object> {
    return concat(of({ data: {} }), NEVER);
  }

  @Get('observable-until-return')
  @WithLock('it', { until: 'return' })
  observableUntilReturn(): Observable<string> {
    return from(toText());
  }

  @Get('empty')
  @WithLock('it')
  empty(): Observable<never> {
    return EMPTY;
  }
}

const STREAMING = ['file', 'generator', 'readable', 'web-response', 'piped'];

describe.each(PLATFORMS)('a handler with a long response, on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [DownloadController] });
  });

  beforeEach(() => {
    source = new PassThrough();
  });

  afterEach(async () => {
    source.destroy();
    await untilFree();
  });

  const untilFree = async (): Promise<void> =>
    void (await eventually(async () => (await http.takenKeys()).length === 0));

  async function download(path: string): Promise<{ abort: AbortController; response: Response }> {
    const abort = new AbortController();
    const response = fetch(`${http.url}/${path}`, { signal: abort.signal });
    source.write('first,');
    return { abort, response: await response };
  }

  it.each(STREAMING)('is locked until the stream has ended (%s)', async (path) => {
    const { response } = await download(path);
    expect(await http.takenKeys()).toEqual(['it']);
    source.end('last');
    expect(await response.text()).toBe('first,last');
    await untilFree();
  });

  it.each(['file', 'piped'])('is locked until the client disconnects (%s)', async (path) => {
    const { abort, response } = await download(path);
    expect(await http.takenKeys()).toEqual(['it']);
    abort.abort();
    await expect(response.text()).rejects.toThrow();
    await untilFree();
  });

  it('is locked until the function that it returned has finished', async () => {
    const answer = download('function');
    await eventually(() => source.listenerCount('readable') > 0);
    expect(await http.takenKeys()).toEqual(['it']);
    source.end('last');
    expect(await (await answer).response.text()).toBe('first,last');
  });

  it('is locked until it returns, although it has already sent the response', async () => {
    expect(await (await fetch(`${http.url}/answered-early`)).text()).toBe('early');
    expect(await http.takenKeys()).toEqual(['it']);
    source.end();
    await untilFree();
  });

  it.each(['file-until-return', 'observable-until-return'])(
    "is locked until it returns with until: 'return' (%s)",
    async (path) => {
      const answer = download(path);
      await eventually(() => source.readableFlowing !== null || source.listenerCount('readable') > 0);
      await untilFree();
      source.end('last');
      expect(await (await answer).response.text()).toBe('first,last');
    },
  );

  it('is unlocked before Nest sends the value that it returned', async () => {
    expect(await (await fetch(`${http.url}/passed-through`)).text()).toBe('by Nest');
    expect(await http.takenKeys()).toEqual([]);
  });

  it('is unlocked when an interceptor replaces the stream', async () => {
    expect(await (await fetch(`${http.url}/replaced`)).text()).toBe('another');
    await untilFree();
  });

  it('is locked as long as a client listens to its events', async () => {
    const stream = await openEvents(`${http.url}/events`);
    await eventually(() => stream.events.length === 1);
    expect(await http.takenKeys()).toEqual(['it']);
    expect((await fetch(`${http.url}/events`)).status).toBe(409);
    stream.close();
    await untilFree();
  });

  it('is unlocked after an Observable that emits nothing', async () => {
    expect((await fetch(`${http.url}/empty`)).status).toBe(500); // from Nest
    expect(await http.takenKeys()).toEqual([]);
  });
});
