import type { ServerResponse } from 'node:http';
import { PassThrough, Readable } from 'node:stream';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Controller, Get, Injectable, Res, StreamableFile } from '@nestjs/common';
import { WithLock } from 'nestjs-redis-lock';
import { deferred } from '../../../support/deferred.js';
import { eventually } from '../../../support/eventually.js';
import { PLATFORMS, startHttpApp, type HttpApp } from '../../../support/http-app.js';

let source: Readable;
let response: ServerResponse;

type AnyResponse = ServerResponse & { readonly raw?: ServerResponse };

function fileFor(given: AnyResponse): StreamableFile {
  response = given.raw ?? given;
  return new StreamableFile(source);
}

@Injectable()
class Exports {
  @WithLock('export', { reentry: 'share' })
  async csv(): Promise<Readable> {
    return source;
  }
}

@Controller()
class DownloadController {
  constructor(private readonly exports: Exports) {}

  @Get('provider')
  async provider(): Promise<StreamableFile> {
    return new StreamableFile(await this.exports.csv());
  }

  @Get('piped')
  async piped(@Res() given: AnyResponse): Promise<void> {
    (await this.exports.csv()).pipe(given.raw ?? given);
  }

  @Get('same-key')
  @WithLock('export')
  async sameKey(): Promise<StreamableFile> {
    return this.provider();
  }

  @Get('other-key')
  @WithLock('route')
  async otherKey(): Promise<StreamableFile> {
    return this.provider();
  }

  @Get('rejecting')
  @WithLock('route', { onLost: 'reject' })
  async rejecting(): Promise<StreamableFile> {
    return new StreamableFile(source);
  }

  @Get('no-lock')
  async noLock(@Res({ passthrough: true }) given: AnyResponse): Promise<StreamableFile> {
    return fileFor(given);
  }

  @Get('three-locks')
  @WithLock('a')
  @WithLock('b')
  @WithLock('c')
  async threeLocks(@Res({ passthrough: true }) given: AnyResponse): Promise<StreamableFile> {
    return fileFor(given);
  }
}

describe.each(PLATFORMS)('a download, on $platform', ({ adapter }) => {
  let http: HttpApp;

  beforeAll(async () => {
    http = await startHttpApp({ adapter, controllers: [DownloadController], providers: [Exports] });
  });

  beforeEach(() => {
    source = new PassThrough();
  });

  afterEach(() => eventually(async () => (await http.takenKeys()).length === 0));

  async function download(path: string): Promise<{ abort: AbortController; reply: Response }> {
    const abort = new AbortController();
    source.push('first,');
    return { abort, reply: await fetch(`${http.url}/${path}`, { signal: abort.signal }) };
  }

  describe.each([
    ['provider', ['export']],
    ['piped', ['export']],
    ['same-key', ['export']],
    ['other-key', ['export', 'route']],
  ])("of a locked provider's stream (%s)", (path, keys) => {
    it('is locked until it ends', async () => {
      const { reply } = await download(path);
      expect(await http.takenKeys()).toEqual(keys);
      (source as PassThrough).end('last');
      expect(await reply.text()).toBe('first,last');
    });

    it('is closed when the client hangs up', async () => {
      (await download(path)).abort.abort();
      await eventually(() => source.closed);
    });
  });

  it('stays locked after a disconnect, until its stream has cleaned up', async () => {
    const cleanUp = deferred();
    source = new Readable({ read: () => undefined, destroy: (_, done) => void cleanUp.promise.then(() => done()) });
    (await download('three-locks')).abort.abort();
    await eventually(() => source.destroyed);

    expect(await http.takenKeys()).toEqual(['a', 'b', 'c']);
    cleanUp.resolve();
  });

  it("breaks off after a loss, with onLost: 'reject'", async () => {
    const { reply } = await download('rejecting');
    await http.locks.forceRelease('route');
    await expect(reply.text()).rejects.toThrow();
  });

  it('gets one more listener for each event of its response, however many locks it has', async () => {
    const countListeners = async (path: string): Promise<number[]> => {
      source = new PassThrough();
      const { abort } = await download(path);
      const counts = ['close', 'finish', 'error'].map((event) => response.listenerCount(event));
      abort.abort();
      return counts;
    };

    const [close = 0, finish = 0, error] = await countListeners('no-lock');
    expect(await countListeners('three-locks')).toEqual([close + 1, finish + 1, error]);
  });
});
