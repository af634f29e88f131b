// Starts two replicas of an app with the parts in PARTS, lets all their callers compete, and prints an `Outcome`.
import 'reflect-metadata';
import { randomUUID } from 'node:crypto';
import { Module, type INestApplication, type LoggerService } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RedisLockModule } from '../../../../lib/index.js';
import { eventually } from '../../../support/eventually.js';
import { LONG_TIMEOUTS } from '../../../support/timeouts.mjs';
import { PARTS, TALLY, Work, type Part, type PartName, type Tally } from './parts.js';

export interface Outcome {
  /** Why the app did not start. `tally` is then that of the same app without this package. */
  readonly error?: { readonly name: string; readonly message: string };
  readonly tally: Tally;
  /** The warnings and errors in the log, except for those of a start that failed. */
  readonly lines: readonly string[];
}

const names = (process.env.PARTS ?? '').split(' ') as PartName[];
const lockOptions = { connection: process.env.TEST_REDIS_URL ?? '', keyPrefix: `${randomUUID()}:`, ...LONG_TIMEOUTS };

async function run(hasLocks: boolean): Promise<Outcome> {
  const tally: Tally = { calls: 0, runs: 0, running: 0, overlaps: 0, unlocked: 0, jobRuns: 0 };
  const lines: string[] = [];
  const record = (line: unknown): number => lines.push(String(line));
  const logger: LoggerService = { log: () => undefined, warn: record, error: record };

  const parts: Part[] = [];
  for (const name of names) parts.push(await PARTS[name](hasLocks));

  @Module({
    imports: [
      ...(hasLocks ? [RedisLockModule.forRoot(lockOptions)] : []),
      ...parts.flatMap((part) => part.imports ?? []),
    ],
    controllers: parts.flatMap((part) => part.controllers ?? []),
    providers: [Work, { provide: TALLY, useValue: tally }, ...parts.flatMap((part) => part.providers ?? [])],
  })
  class AppModule {}

  const start = async (): Promise<INestApplication> => {
    const app = await NestFactory.create(AppModule, { logger, abortOnError: false, forceCloseConnections: true });
    for (const part of parts) await part.beforeStart?.(app);
    await app.startAllMicroservices();
    await app.listen(0, '127.0.0.1');
    return app;
  };

  let apps: INestApplication[];
  try {
    apps = [await start(), await start()];
  } catch (error) {
    if (!hasLocks) throw error;

    const { name, message } = error as Error;
    return { ...(await run(false)), error: { name, message } };
  }

  const callers = parts.flatMap((part) => part.callers ?? []);
  const calls = [...apps, ...apps].flatMap((app) => callers.map((call) => call(app)));
  tally.calls = calls.length;
  await Promise.all(calls);
  await eventually(() => tally.runs >= tally.calls);

  // One after another, so that only the record of the tick keeps the second replica from running it.
  if (names.includes('jobs')) for (const app of apps) await app.get<() => Promise<void>>('job')();

  for (const app of apps) await app.close();
  return { tally, lines };
}

// The clients stay connected, so the process has to exit explicitly.
process.stdout.write(`OUTCOME ${JSON.stringify(await run(true))}\n`, () => process.exit());
