import type { RedisLockService } from 'nestjs-redis-lock';

export async function describeOrderLocks(locks: RedisLockService): Promise<string[]> {
  const lines: string[] = [];
  for await (const { key, owner } of locks.list({ prefix: 'order:' })) {
    lines.push(`${key} is held by ${owner}`);
  }
  return lines;
}
