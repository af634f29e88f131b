import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import { sendCommand } from './send-command.js';

/** The running sample. */
export interface SampleProcess {
  readonly url: string;
  readonly shopPids: readonly number[];
  /** The process ID of the Redis that the sample started. */
  redisPid(): Promise<number>;
  /** Freezes `pids` (by default, all shops) while `work` runs, so a sale that starts meanwhile cannot finish. */
  whileShopsAreFrozen(work: () => Promise<void>, pids?: readonly number[]): Promise<void>;
  /** Everything that the sample has printed so far. */
  output(): string;
  /** Returns the exit code. */
  stop(signal?: NodeJS.Signals): Promise<number | null>;
}

/** `dist/sample` must have been built. `npm start` builds it first. */
const COMMANDS = {
  'dist/sample': [process.execPath, 'dist/sample/demo/start.js'],
  'npm start': ['npm', 'start'],
} as const;

/** Starts the sample with more environment variables. A variable that is `undefined` is removed. */
export async function startSample(
  variables: Record<string, string | undefined> = {},
  how: keyof typeof COMMANDS = 'dist/sample',
): Promise<SampleProcess> {
  const env = { ...process.env, REDIS_URL: undefined, PORT: '0', ...variables };
  const [program, ...args] = COMMANDS[how];
  // `npm start` gets its own process group, so that the test can signal the whole group, as a terminal does.
  const isGroup = how === 'npm start';
  const child = spawn(program, args, { env, detached: isGroup, stdio: ['ignore', 'pipe', 'pipe'] });
  const send = (signal: NodeJS.Signals): void => void (isGroup ? signalGroup(child, signal) : child.kill(signal));
  let text = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
  const exited = once(child, 'exit').then(([code]) => code as number | null);
  if (isGroup) endWithThisProcess(child, exited);
  const isSilent = (): boolean => child.exitCode === null && !text.includes('ctrl-c ends it.');
  await eventually(() => !isSilent(), HANG_TIMEOUT_MS).catch(() => send('SIGKILL'));
  const url = /http:\/\/localhost:\d+/.exec(text)?.[0];
  if (url === undefined) throw new Error(`The sample did not start:\n${text}`);
  const shopPids = [...text.matchAll(/\(pid (\d+)\)/g)].map(([, pid]) => Number(pid));
  return {
    url,
    shopPids,
    async whileShopsAreFrozen(work, pids = shopPids) {
      for (const pid of pids) process.kill(pid, 'SIGSTOP');
      try {
        await work();
      } finally {
        for (const pid of pids) process.kill(pid, 'SIGCONT');
      }
    },
    redisPid: async () => {
      const port = /private Redis on port (\d+)/.exec(text)?.[1] ?? '';
      const info = String(await sendCommand(`redis://127.0.0.1:${port}`, 'INFO', 'server'));
      return Number(/process_id:(\d+)/.exec(info)?.[1]);
    },
    output: () => text,
    stop(signal = 'SIGINT') {
      send(signal);
      return exited;
    },
  };
}

function endWithThisProcess(child: ChildProcess, exited: Promise<unknown>): void {
  const end = (): void => signalGroup(child, 'SIGKILL');
  process.once('exit', end);
  void exited.then(() => process.off('exit', end));
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
