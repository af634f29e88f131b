import { expect, it } from '@jest/globals';
import { eventually } from '../../support/eventually.js';
import { startContext } from '../../support/nest-context.js';
import { watch } from '../../support/watch.js';
import { STARTS, TOPOLOGIES } from '../harness/servers/start-topology.js';

it.each(TOPOLOGIES)('%s: a shutdown ends although no server replies any more', async (name) => {
  const { connection, nodes } = await STARTS[name]();
  const { app, locks } = await startContext({ lock: { connection, shutdownGrace: 200, commandTimeout: 1_000 } });
  const { signal } = await locks.acquire('held');

  for (const node of nodes) node.freeze();
  const waiter = watch(locks.acquire('free', { backendWait: Infinity }));
  const closing = watch(app.close());

  await eventually(() => closing.state === 'fulfilled');
  expect(signal.reason).toMatchObject({ reason: 'shutdown' });
  expect(waiter.error).toMatchObject({ code: 'LOCK_CLOSED' });
});
