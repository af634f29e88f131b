import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { RedisLockModule, RedisLockService, type RedisLockModuleOptions } from 'nestjs-redis-lock';
import { cleanUp } from '../../support/clean-up.js';
import { eventually } from '../../support/eventually.js';
import { HANG_TIMEOUT_MS, LONG_TIMEOUTS } from '../../support/timeouts.mjs';
import { compileOnce } from '../../support/run-compiled.js';
import { startModule } from '../../support/start-module.js';

export interface Result {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** The program to test. `LOCK_COMMAND_BIN` names an installed one instead of the source. */
export async function commandPath(): Promise<string> {
  return process.env.LOCK_COMMAND_BIN ?? compileOnce('../lib/ops/cli/main.ts');
}

/** Starts a program with only `PATH` and `env` as its environment, so it finds no other Redis server. */
export function start(program: string, args: readonly string[], env: object = {}): ChildProcessWithoutNullStreams {
  const child = spawn(program, args, { env: { PATH: process.env.PATH, ...env } });
  cleanUp(() => child.kill('SIGKILL'));
  return child;
}

export async function resultOf(child: ChildProcessWithoutNullStreams): Promise<Result> {
  const output = { stdout: '', stderr: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output.stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (output.stderr += text));
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, ...output };
}

/** Runs the CLI without a terminal. */
export async function run(args: readonly string[], env: object = {}): Promise<Result> {
  return resultOf(start(process.execPath, [await commandPath(), ...args], env));
}

export async function runJson(args: readonly string[], env: object = {}): Promise<Record<string, unknown>> {
  const { code, stdout } = await run(['--json', ...args], env);
  return { code, ...(JSON.parse(stdout) as object) };
}

/** Runs the CLI in a terminal that `script` provides. Resolves at its prompt, with a function to answer it. */
export async function untilAsked(
  args: readonly string[],
  env: object = {},
): Promise<(keys: string) => Promise<Result>> {
  const line = [process.execPath, await commandPath(), ...args].map((word) => `'${word}'`).join(' ');
  const child = start('script', ['-qec', line, '/dev/null'], env);
  const result = resultOf(child);

  let screen = '';
  child.stdout.on('data', (text: string) => (screen += text));
  await eventually(() => screen.includes('[y/N]') || child.exitCode !== null, HANG_TIMEOUT_MS);
  if (!screen.includes('[y/N]')) throw new Error(`The command ended without asking:\n${screen}`);

  return (keys) => {
    child.stdin.write(keys);
    return result;
  };
}

export async function startLocks(options: RedisLockModuleOptions): Promise<RedisLockService> {
  const module = await startModule({
    imports: [RedisLockModule.forRoot({ ...LONG_TIMEOUTS, shutdownGrace: 0, ...options })],
  });
  return module.get(RedisLockService);
}
