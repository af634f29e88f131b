// Checks the exit code of a nest-commander command that finds its lock taken.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.mjs';
import { startApp } from './start-app.js';

const keyPrefix = `${randomUUID()}:`;

function migrate(errorHandler: 'default' | 'own') {
  const options = {
    env: { ...process.env, KEY_PREFIX: keyPrefix, ERROR_HANDLER: errorHandler },
    timeout: HANG_TIMEOUT_MS,
  };

  return new Promise((resolve) => {
    const child = execFile(process.execPath, ['commander-main.js', 'migrate'], options, (_, stdout, stderr) =>
      resolve({
        code: child.exitCode,
        hasRun: stdout.includes('migrated'),
        hasError: stderr.includes('LockNotAcquiredError'),
      }),
    );
  });
}

test('a taken lock only fails the process with a serviceErrorHandler', async (t) => {
  const { locks } = await startApp(t, {}, { keyPrefix });
  assert.deepEqual(await migrate('own'), { code: 0, hasRun: true, hasError: false });

  await locks.withLock('migration', async () => {
    assert.deepEqual(await migrate('default'), { code: 0, hasRun: false, hasError: true });
    assert.deepEqual(await migrate('own'), { code: 1, hasRun: false, hasError: true });
  });
});
