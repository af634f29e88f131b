import { spawn } from 'node:child_process';
import { HEAVY_WORK_LIMIT_MS } from '../support/timeouts.mjs';

/** Runs a program to its end, and kills it if it hangs. Does not throw if the program fails. */
export function run(command, args, { cwd, env = {} } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] });
    const out = { stdout: '', stderr: '', timedOut: false };
    child.stdout.setEncoding('utf8').on('data', (text) => (out.stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text) => (out.stderr += text));
    const timer = setTimeout(() => {
      out.timedOut = true;
      child.kill('SIGKILL');
    }, HEAVY_WORK_LIMIT_MS);
    child.once('error', reject);
    child.once('close', (code) => {
      clearTimeout(timer);
      resolve({ ...out, code, text: `${out.stdout}${out.stderr}`.trim() });
    });
  });
}

/** Runs a program, and throws if it fails. */
export async function mustRun(command, args, options) {
  const result = await run(command, args, options);
  if (result.code === 0) return result;
  const why = result.timedOut ? 'did not end in time' : `ended with ${result.code}`;
  throw new Error(`${command} ${args.join(' ')} ${why}\n${result.text}`);
}

/** Installs the packages of the package.json in `dir`. `args`: more arguments of `npm install`. */
export function npmInstall(dir, ...args) {
  const quietly = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
  return mustRun('npm', ['install', ...quietly, ...args], { cwd: dir });
}
