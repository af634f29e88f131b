// Whether a replica writes the record of its job again, after that record has gone from Redis.
import { sendCommand } from '../../../support/send-command.js';
import type { Observation } from '../record-format.js';
import { dailyJob, HOUR, SECOND, type NewWorld } from './world.js';

const REMOVALS: Record<string, (keys: string[]) => [command: string, ...args: string[]]> = {
  'Redis has lost its data': () => ['FLUSHALL'],
  'an operator has deleted it': (keys) => ['DEL', ...keys],
};

export async function observeJobRecords(newWorld: NewWorld): Promise<Observation[]> {
  const observations: Observation[] = [];
  for (const [name, removal] of Object.entries(REMOVALS)) {
    const world = await newWorld();
    const keysOfJob = (): Promise<string[]> => sendCommand(world.redisUrl, 'KEYS', '*report*') as Promise<string[]>;

    (await world.startApp()).addJob('report', dailyJob(Date.now() + 12 * HOUR), {}, () => {});
    await world.pass(10 * SECOND);
    const keys = await keysOfJob();
    if (keys.length === 0) throw new Error('The job has no record.');

    await sendCommand(world.redisUrl, ...removal(keys));
    await world.pass(HOUR / 6);
    const value = (await keysOfJob()).length > 0 ? 'is back' : 'is gone';
    observations.push({ fact: 'the record of a job, ten minutes later', at: [name], value });
    await world.close();
  }
  return observations;
}
