import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cleanUp } from './clean-up.js';
import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';
import { WITH_TYPESCRIPT } from './with-typescript.js';

/** A test program that runs in a child process. */
export interface RunningProgram {
  /** Everything that the program has written to stdout and stderr so far. */
  output(): string;
  /** Waits until the program prints a match, and returns it. Rejects if the program ends without one. */
  printed(wanted: RegExp): Promise<string>;
  kill(signal: NodeJS.Signals): void;
  readonly exited: Promise<{ readonly code: number | null; readonly signal: NodeJS.Signals | null }>;
}

/** Runs the TypeScript program at `path`, relative to the `test` folder. The process is killed after the test. */
export function runProgram(path: string, env: Record<string, string> = {}, ...args: string[]): RunningProgram {
  return startProgram(path, [...WITH_TYPESCRIPT, new URL(`../${path}`, import.meta.url).pathname, ...args], env);
}

/** Runs Node with `args`. `path` only serves to name the program in error messages. */
export function startProgram(path: string, args: readonly string[], env: Record<string, string>): RunningProgram {
  const child = spawn(process.execPath, ['--no-warnings', ...args], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let text = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
  const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null;
  const exited = once(child, 'close').then(([code, signal]) => ({
    code: code as number | null,
    signal: signal as NodeJS.Signals | null,
  }));
  cleanUp(() => {
    child.kill('SIGKILL');
    return exited;
  });
  return {
    output: () => text,
    printed: async (wanted) => {
      await eventually(() => wanted.test(text) || hasEnded(), HANG_TIMEOUT_MS);
      const found = wanted.exec(text)?.[0];
      if (found === undefined) throw new Error(`${path} ended without ${wanted}:\n${text}`);
      return found;
    },
    kill: (signal) => void child.kill(signal),
    exited,
  };
}
