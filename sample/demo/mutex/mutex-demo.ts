import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable } from '@nestjs/common';
import { RedisLockService, type Lock } from 'nestjs-redis-lock';

const KEY = 'demo:mutex';
const PAUSE_MS = 500;

/** Six steps that all succeed only if the lock is a mutex. */
@Injectable()
export class MutexDemo {
  constructor(private readonly locks: RedisLockService) {}

  /** @returns whether every step had the expected result. */
  async run(print: (line: string) => void): Promise<boolean> {
    let failures = 0;
    const check = (step: string, expected: string, actual: string): void => {
      if (actual !== expected) failures++;
      print(actual === expected ? `ok      ${step}: ${actual}` : `FAILED  ${step}: ${actual}, should be ${expected}`);
    };

    const first = await this.locks.tryAcquire(KEY);
    check('1. the first acquire', 'acquired', outcome(first));
    const second = await this.locks.tryAcquire(KEY);
    check('2. a second on the same key', 'refused', outcome(second));
    await sleep(PAUSE_MS);
    const third = await this.locks.tryAcquire(KEY);
    check('3. a third, after a pause', 'refused', outcome(third));
    check('4. release', 'released', (await first?.release()) ?? 'nothing to release');
    const fourth = await this.locks.tryAcquire(KEY);
    check('5. a fourth acquire', 'acquired', outcome(fourth));
    check('6. release', 'released', (await fourth?.release()) ?? 'nothing to release');

    await second?.release();
    await third?.release();
    return failures === 0;
  }
}

function outcome(lock: Lock | null): string {
  return lock === null ? 'refused' : 'acquired';
}
