import { eventually } from '../../../support/eventually.js';
import { cleanUp } from '../../../support/clean-up.js';
import { HANG_TIMEOUT_MS } from '../../../support/timeouts.mjs';
import { compileOnce } from '../../../support/run-compiled.js';
import { History } from '../checker/history.js';
import { Register } from '../checker/tokens.js';
import { WorkerProcess, type WorkerOptions } from './worker-process.js';

/** Settings for a worker's callers, which lock one key in a loop. */
export interface CrowdSettings {
  /** Default: `a`. */
  readonly key?: string;
  /** Default: 1. */
  readonly callers?: number;
  readonly holdMs?: number;
  readonly ttl?: number;
  /** Default: no limit. */
  readonly wait?: number;
  readonly permits?: number;
  readonly shared?: boolean;
  /** Overrides fields of each call's plan, such as `way` or `work`. See `crowd.mjs`. */
  readonly plan?: object;
}

/** Without a `library`, the worker uses the source. */
type App = Partial<Pick<WorkerOptions, 'library' | 'minReplicas' | 'quantum'>>;

/** The workers of a spec, and the history of their locks, which `check()` reads. */
export class Workers {
  readonly history = new History();
  readonly #register = new Register();
  readonly #started: WorkerProcess[] = [];

  constructor() {
    cleanUp(() => this.kill());
  }

  /** Resolves when the worker has begun to take locks. */
  async start(connection: unknown, settings: CrowdSettings = {}, app: App = {}): Promise<WorkerProcess> {
    const { ttl = 30_000, wait, permits, shared, ...crowd } = settings;
    const library = app.library ?? (await compileOnce('../lib/index.ts'));
    // The name comes from the list's length. An `await` before `push()` could give two workers the same name.
    const worker = new WorkerProcess({
      ...app,
      name: String(this.#started.length + 1),
      library,
      connection,
      settings: { ...crowd, options: { ttl, wait, permits, shared, backendWait: 20_000 } },
      history: this.history,
      register: this.#register,
    });
    this.#started.push(worker);
    await Promise.race([worker.exited, eventually(() => worker.isReady, HANG_TIMEOUT_MS)]);
    if (!worker.isReady) throw new Error('The worker ended before it was ready.');
    return worker;
  }

  async kill(): Promise<void> {
    for (const worker of this.#started) worker.kill('SIGKILL');
    await Promise.all(this.#started.map(({ exited }) => exited));
  }
}
