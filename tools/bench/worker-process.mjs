import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

/** V8 would take a process that waits for its turn for idle, shrink its heap, and discard its optimized code. */
const NODE_FLAGS = ['--no-memory-reducer'];

/** Runs a module of this folder in its own process, which answers one request after the other. */
export class Worker {
  #child;
  #limitMs;

  constructor(file, args = [], { flags = [], execPath, limitMs = 60_000 } = {}) {
    this.#limitMs = limitMs;
    const execArgv = [...NODE_FLAGS, ...flags];
    const options = { execPath, execArgv, serialization: 'advanced', stdio: ['ignore', 2, 2, 'ipc'] };
    this.#child = fork(new URL(file, import.meta.url), args, options);
    // `once()` rejects after an `error`.
    this.#child.on('error', () => undefined);
    this.#child.on('exit', (code) => this.#child.emit('error', new Error(`the process ended with ${code}`)));
    this.ready = this.#answer();
  }

  get pid() {
    return this.#child.pid;
  }

  async ask(role, args) {
    const answer = this.#answer();
    this.#child.send({ role, args });
    return answer;
  }

  /** Lets the process run for `percent` ms of each 100 ms, as a cgroup does, until `work` has settled. */
  async limitCpu(percent, work) {
    const over = new AbortController();
    void Promise.allSettled([work]).then(() => over.abort());

    while (!over.signal.aborted) {
      this.#child.kill('SIGSTOP');
      await sleep(100 - percent);
      this.#child.kill('SIGCONT');
      await sleep(percent);
    }
  }

  kill() {
    this.#child.kill('SIGKILL');
  }

  async #answer() {
    const [{ value, error }] = await once(this.#child, 'message', { signal: AbortSignal.timeout(this.#limitMs) });
    if (error !== undefined) throw new Error(error);
    return value;
  }
}

/** Answers the requests of the parent process with the functions in `roles`. This process ends with its parent. */
export function answer(roles) {
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ role, args }) => {
    try {
      process.send({ value: await roles[role](args) });
    } catch (error) {
      process.send({ error: String(error) });
    }
  });
  process.send({ value: 'ready' });
}
