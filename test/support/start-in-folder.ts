import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { guard } from '../../tools/redis-server/guardian.js';
import { spawnServer } from '../../tools/redis-server/spawn-server.js';
import { cleanUp } from './clean-up.js';
import { eventually } from './eventually.js';
import { HANG_TIMEOUT_MS } from './timeouts.mjs';

/**
 * Starts a server with a temporary folder as its `HOME`, and waits until its output contains `ready`. The server never
 * outlives this process.
 */
export async function startInFolder(
  command: readonly string[],
  ready: string,
  settingsIn: (folder: string) => Readonly<Record<string, string>> = () => ({}),
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'server-'));
  const env = Object.entries({ HOME: folder, ...settingsIn(folder) }).map(([name, value]) => `${name}=${value}`);
  const log = join(folder, 'log');
  const { child, pid, failed } = await spawnServer('/usr/bin/env', [...env, ...command], log);
  // The negative pid makes the guardian kill the whole process group.
  const guardian = guard(-pid, folder);
  const exited = failed.catch(() => undefined);
  cleanUp(async () => {
    // Keep this process alive until the server has exited. Outside Jest, nothing else may be doing that.
    child.ref();
    process.kill(-pid, 'SIGKILL');
    await exited;
    guardian.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  await Promise.race([eventually(() => readFileSync(log, 'utf8').includes(ready), HANG_TIMEOUT_MS), failed]);
}
