import { setTimeout as sleep } from 'node:timers/promises';
import { faultsOn } from '../../harness/faults/faults.ts';
import { now } from '../../harness/clock.mjs';
import { reportLocksOf } from '../leftovers.mjs';
import { clearAfter } from './clear-after.mjs';
import { siteOf } from './site.mjs';

/** How long it may take until an operator notices a dead process. */
const OPERATOR_DELAY_MS = 1_500;

/** `weight` is how often a fault is picked. `inject()` returns whether it found a worker to strike. */
const ON_WORKERS = {
  'kill -9 of a worker': {
    weight: 2,
    async inject({ crew, server, random, processes }) {
      const worker = crew.pick(random);
      if (worker === undefined) return false;
      await crew.kill(worker);
      await sleep(random.between(0, OPERATOR_DELAY_MS));
      await clearAfter(worker.pid, server, processes);
      return true;
    },
  },
  'SIGTERM of a worker': {
    weight: 1,
    async inject({ crew, server, history, random }) {
      const worker = crew.pick(random);
      if (worker === undefined) return false;
      const since = now();
      const hasShutDown = await crew.replace(worker);
      if (hasShutDown && !history.wasCutOff(worker.name, since)) await reportLocksOf(worker, since, server, history);
      return true;
    },
  },
  'halt of a worker': {
    weight: 4,
    async inject({ crew, random }) {
      const worker = crew.pick(random);
      if (worker === undefined) return false;
      worker.isHalted = true;
      worker.child.kill('SIGSTOP');
      await sleep(random.between(300, 2_500));
      worker.child.kill('SIGCONT');
      worker.isHalted = false;
      return true;
    },
  },
};

/** The faults above, and the harness faults that block an app's event loop. */
export const onWorkers = ({ name }) => ({
  ...ON_WORKERS,
  ...Object.fromEntries(
    faultsOn(name)
      .filter(({ needs }) => needs === 'block')
      .map((fault) => [fault.name, { weight: 4, inject: (context) => blockOne(fault, context) }]),
  ),
});

async function blockOne(fault, context) {
  const worker = context.crew.pick(context.random);
  if (worker === undefined) return false;
  const block = async (ms) => {
    worker.isHalted = true;
    worker.child.send({ type: 'block', ms });
    await sleep(ms);
    worker.isHalted = false;
  };
  await fault.begin({ ...siteOf(context), block });
  return true;
}
