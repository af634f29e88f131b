import { expect, it } from '@jest/globals';
import { History } from '../harness/checker/history.js';
import { Dice } from '../../support/random.mjs';
import { FROM_OUTSIDE } from './faults/from-outside.mjs';
import { startServers } from './topologies/index.mjs';

it('a foreign program gets no lock from a frozen master that Sentinels have replaced', async () => {
  const history = new History();
  const server = await startServers('sentinel', { history, keys: [], processes: 0 });
  const hold = () => FROM_OUTSIDE['foreign SET NX PX'].inject({ server, history, random: new Dice(1), keyCount: 1 });
  const old = await server.topology.master();

  old.freeze();
  const atOldMaster = hold();
  server.isTakenOverBy(await server.topology.untilPromoted(old));
  old.resume();

  await expect(atOldMaster).rejects.toThrow();
  expect(history.sections.size).toBe(0);
  await expect(hold()).resolves.toBe(true);
});
