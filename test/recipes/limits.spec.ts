import { beforeEach, describe, expect, it } from '@jest/globals';
import { BackgroundExportController } from '../../sample/recipes/exports-per-user/background-export.controller.js';
import { Exporter } from '../../sample/recipes/exports-per-user/exporter.js';
import { Checkpoint } from '../support/checkpoint.js';
import { cleanUp } from '../support/clean-up.js';
import { eventually } from '../support/eventually.js';
import { startHttpApp, type HttpApp } from '../support/http-app.js';

describe('exports in the background', () => {
  let http: HttpApp;
  let work: Checkpoint;
  let run: () => Promise<void>;

  beforeEach(async () => {
    work = new Checkpoint();
    run = () => work.pass();
    http = await startHttpApp({
      controllers: [BackgroundExportController],
      providers: [{ provide: Exporter, useValue: { run: () => run() } }],
      configure: (app) =>
        app.use((request: { user?: object }, _: unknown, next: () => void) => {
          request.user = { id: 'Ada' };
          next();
        }),
    });
    cleanUp(() => work.open());
  });

  const start = async (): Promise<number> => (await fetch(`${http.url}/background-exports`, { method: 'POST' })).status;

  it('runs each accepted export, and refuses a fourth until one has ended', async () => {
    expect([await start(), await start(), await start(), await start()]).toEqual([202, 202, 202, 409]);
    expect(work.inside).toBe(3);

    work.letOne();
    await eventually(async () => (await start()) === 202);
    expect([work.arrivals, work.mostInside]).toEqual([4, 3]);
  });

  it('releases the permit of an export that fails', async () => {
    run = () => work.pass().then(() => Promise.reject(new Error('the disk is full')));
    expect(await start()).toBe(202);
    expect(await http.locks.inspect('export:Ada')).not.toBeNull();

    work.open();
    await eventually(async () => (await http.locks.inspect('export:Ada')) === null);
  });
});
