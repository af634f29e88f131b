import { fork } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { request } from 'node:http';

const MAIN = new URL('app/main.mjs', import.meta.url);
/** For a busy machine, which starts several apps at once. */
const START_MS = 120_000;
/** A request without an answer after this time counts as hanging. */
const LIMIT_MS = 10_000;

/** An app in its own process. */
export class AppProcess {
  #child;
  #stderr = '';
  /** All events that the app has reported, in their order. */
  #events = [];
  #news = new EventEmitter().setMaxListeners(0);

  constructor(contestant, url, { wait, hasCronJobs = false }) {
    this.#child = fork(MAIN, [contestant, url, String(wait), String(hasCronJobs)], {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child.stderr.on('data', (text) => (this.#stderr = `${this.#stderr}${text}`.slice(-2_000)));
    this.#child.on('message', (event) => {
      this.#events.push(event);
      this.#news.emit('event');
    });
    this.ended = once(this.#child, 'exit').then(() => this.#news.emit('event'));
    this.started = this.until('listening', undefined, START_MS);
  }

  /** Waits for an event. Rejects if it does not happen in time, or if the process ends. */
  async until(event, name, limit = LIMIT_MS) {
    const signal = AbortSignal.timeout(limit);
    while (this.count(event, name) === 0) {
      if (this.#child.exitCode !== null || this.#child.signalCode !== null)
        throw new Error(`not ${event} ${name ?? ''}: the process has ended. ${this.#stderr}`);
      await once(this.#news, 'event', { signal }).catch((cause) => {
        throw new Error(`not ${event} ${name ?? ''}: ${limit} ms are over`, { cause });
      });
    }
  }

  count(event, name) {
    return this.#events.filter((other) => other.event === event && other.name === name).length;
  }

  /** Sends a request over a new connection. */
  async get(path, headers = {}) {
    const { port } = this.#events.find(({ event }) => event === 'listening');
    return answerTo({ path: `/${path}`, headers, port });
  }

  /** Lets all work with this name end. */
  open(name) {
    if (this.#child.connected) this.#child.send({ open: name });
  }

  callJob() {
    this.#child.send({ callJob: true });
  }

  terminate() {
    this.#child.kill('SIGTERM');
  }

  async kill() {
    this.#child.kill('SIGKILL');
    await this.ended;
  }
}

async function answerTo(options) {
  const signal = AbortSignal.timeout(LIMIT_MS);
  try {
    const sent = request({ ...options, host: '127.0.0.1', agent: false, signal }).end();
    const [response] = await once(sent, 'response', { signal });
    const body = Buffer.concat(await response.toArray()).toString();
    return { status: response.statusCode, retryAfter: response.headers['retry-after'], body };
  } catch (error) {
    return signal.aborted ? { hangs: true } : { broken: error.code };
  }
}
