import { run } from './programs.js';

/** The server runs, but is older than the package supports. Ubuntu 22.04 and Debian 11 have Redis 6.0. */
export class OldServerError extends Error {}

/** @throws if the program does not run, or is older than Redis 6.2. */
export function checkServer(binary: string): void {
  const [, major, minor] = /\bv=(\d+)\.(\d+)/.exec(run(binary, ['--version'])) ?? [];
  const isTooOld = Number(major) < 6 || (Number(major) === 6 && Number(minor) < 2);
  if (isTooOld) throw new OldServerError(`It is Redis ${major}.${minor}, and 6.2 or later is needed.`);
}
