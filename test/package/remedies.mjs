// Runs the remedies that the manual prints, on two processes of the app from nest-new.mjs.
import assert from 'node:assert/strict';
import '../../tools/typescript/register.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';

const { eventually } = await import('../support/eventually.ts');

/** The first process holds the locks, and the second one has the routes that are tested. */
export async function checkRoutes(check, first, second) {
  await check('with a pipe, /01 waits for the lock of /1', async () => {
    const { update } = await whileHeld(first, 'account:1', async () => {
      const update = ask(second, 'PATCH', 'accounts/01');
      await untilWaiting(second, 'account:1', 1);
      return { update };
    });
    assert.equal(await update, '200 This action updates a #1 account');
  });

  await check('a skipped request with @Res() gets a response', async () => {
    await whileHeld(first, 'hook:a', async () => assert.equal(await ask(second, 'POST', 'hooks/a'), '201 '));
    assert.equal(await ask(second, 'POST', 'hooks/a'), '201 received a');
  });

  await check("a provider's taken lock is a 409", () =>
    whileHeld(first, 'account:2', async () => assert.match(await ask(second, 'GET', 'accounts/2'), /^409 /u)),
  );

  await check("with a pipe, a bad ID for a provider's lock is a 400", async () =>
    assert.match(await ask(second, 'GET', 'accounts/me'), /^400 /u),
  );

  await check("after a disconnect, a handler's call leaves the queue, and a provider's call runs", async () => {
    const client = new AbortController();
    await whileHeld(first, 'account:3', () =>
      whileHeld(first, 'account:4', async () => {
        const { signal } = client;
        void Promise.allSettled([
          ask(second, 'DELETE', 'accounts/3', { signal }),
          ask(second, 'PATCH', 'accounts/4', { signal }),
        ]);
        await untilWaiting(second, 'account:3', 1);
        await untilWaiting(second, 'account:4', 1);
        client.abort();
        await untilWaiting(second, 'account:4', 0);
      }),
    );
    await second.printed(/removes account 3/u);
  });
}

export async function checkNeighbours(check, first, second) {
  await check('a cart in the session keeps all items', async () => {
    const created = await fetch(`${await first.url()}/cart`, { method: 'POST' });
    assert.equal(await created.text(), '1');
    const headers = { cookie: created.headers.get('set-cookie').split(';')[0] };
    const add = (app) => ask(app, 'POST', 'cart', { headers });
    const [, id] = (await ask(second, 'GET', 'control/session', { headers })).split(' ');

    const adding = await whileHeld(first, `cart:${id}`, async () => {
      const requests = [first, second].flatMap((app) => Array.from({ length: 5 }, () => add(app)));
      for (const app of [first, second]) await untilWaiting(app, `cart:${id}`, 5);
      return requests;
    });
    await Promise.all(adding);
    assert.equal(await add(second), '201 12');
  });

  await check('a lock survives clear() of a cache with a namespace', () =>
    whileHeld(first, 'account:5', async () =>
      assert.equal(await ask(second, 'DELETE', 'control/cache'), '200 kept, then gone'),
    ),
  );

  await check('a padded ID waits for the lock of the number that the global ValidationPipe makes of it', async () => {
    await whileHeld(first, 'hook:5', async () =>
      assert.match(await ask(second, 'POST', 'hooks/numbered/05'), /^409 /u),
    );
    assert.equal(await ask(second, 'POST', 'hooks/numbered/05'), '201 5');
    assert.equal(second.count(/(?:WARN|ERROR).*RedisLock/u), 0);
  });
}

/** Returns the status and the body. */
async function ask(app, method, path, init) {
  const response = await fetch(`${await app.url()}/${path}`, {
    method,
    signal: AbortSignal.timeout(HANG_TIMEOUT_MS),
    ...init,
  });
  return `${response.status} ${await response.text()}`;
}

/** Runs `body` while `app` holds the lock. Throws if the lock is lost meanwhile. */
async function whileHeld(app, key, body) {
  await ask(app, 'POST', `control/locks/${key}`);
  try {
    return await body();
  } finally {
    assert.equal(await ask(app, 'DELETE', `control/locks/${key}`), '200 released');
  }
}

function untilWaiting(app, key, count) {
  return eventually(async () => (await ask(app, 'GET', `control/locks/${key}`)) === `200 ${count}`, HANG_TIMEOUT_MS);
}
