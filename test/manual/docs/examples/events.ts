import { subscribe } from 'node:diagnostics_channel';
import type { LockLostMessage } from 'nestjs-redis-lock';

export function reportLostLocks(report: (text: string) => void) {
  subscribe('nestjs-redis-lock:lost', (message) => {
    const { label, reason, heldMs } = message as LockLostMessage;
    report(`${label}: lost (${reason}) after ${heldMs} ms`);
  });
}
