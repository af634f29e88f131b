import { spawn } from 'node:child_process';

/** How long a program may clean up after SIGTERM before it is killed. */
const GRACE_MS = 3_000;

export interface BoundedRun {
  readonly cwd: string;
  readonly timeoutMs: number;
  /** Environment variables to set in addition to those of this process. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface Ending {
  /** `null` if a signal ended the program. */
  readonly code: number | null;
  readonly isTimedOut: boolean;
  /** Both stdout and stderr. */
  readonly output: string;
}

/** The process groups of the programs that are running. */
const groups = new Set<number>();

/**
 * Runs Node in its own process group, and resolves within `timeoutMs` plus `GRACE_MS`. The whole group is killed when
 * the program ends or this process exits.
 */
export function runBounded(args: readonly string[], { cwd, timeoutMs, env }: BoundedRun): Promise<Ending> {
  const child = spawn(process.execPath, args, {
    cwd,
    env: { ...process.env, ...env },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (chunk: string) => (output += chunk));
  }

  return new Promise((resolve, reject) => {
    child.once('error', reject);
    const group = child.pid;
    if (group === undefined) return;
    groups.add(group);

    let isTimedOut = false;
    const finish = (): void => {
      clearTimeout(termination);
      clearTimeout(lastResort);
      if (groups.delete(group)) killGroup(group);
      resolve({ code: child.exitCode, isTimedOut, output });
    };
    const termination = setTimeout(() => {
      isTimedOut = true;
      child.kill('SIGTERM');
    }, timeoutMs);
    const lastResort = setTimeout(finish, timeoutMs + GRACE_MS);

    // The program's child processes may keep its pipes open, which would delay 'close'. So kill them on 'exit'.
    child.once('exit', () => {
      if (groups.delete(group)) killGroup(group);
    });
    child.once('close', finish);
  });
}

/** Turns signals into `process.exit()`. Otherwise they would skip the 'exit' listener that kills running programs. */
export function exitOnSignals(): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));
}

function killGroup(group: number): void {
  try {
    process.kill(-group, 'SIGKILL');
  } catch {
    // The group is empty.
  }
}

process.once('exit', () => {
  for (const group of groups) killGroup(group);
});
