import { setTimeout as sleep } from 'node:timers/promises';
import { guard } from '../../../tools/redis-server/guardian.js';
import type { ShopSettings } from '../shop-settings.js';
import { startShop, type RunningShop } from './start-shop.js';
import type { Status } from './status.js';

const STOP_MS = 15_000;
const RETRY_MS = 1_000;

/** Supervises one shop's child process, and starts a new process if it dies. */
export class ShopChild {
  readonly name: string;
  private running: RunningShop;
  private revived: Promise<void> = Promise.resolve();
  private restartAfter: Promise<unknown> | undefined;
  private isClosing = false;

  constructor(
    private readonly settings: ShopSettings,
    private readonly status: Status,
  ) {
    this.name = settings.name;
    this.running = startShop(settings);
  }

  /** The address of the current process. The promise is pending while the process starts. */
  get url(): Promise<string> {
    return this.running.url;
  }

  get pid(): number | undefined {
    return this.running.child.pid;
  }

  /** Waits until the process listens. If it dies later, it is replaced. */
  async opened(): Promise<void> {
    await this.url;
    this.status.set('up');
    void this.running.exited.then(() => {
      if (this.isClosing) return;
      this.status.set('down');
      this.revived = this.revive();
    });
  }

  /** Kills the process like `kill -9`. The new one starts after `restartAfter`. Resolves when it listens. */
  async kill(restartAfter?: Promise<unknown>): Promise<void> {
    this.restartAfter = restartAfter;
    this.running.child.kill('SIGKILL');
    await this.running.exited;
    await this.revived;
  }

  /** Pauses the process, which keeps its connections and does not release its lock. Returns a function to resume it. */
  freeze(): () => void {
    const { child } = this.running;
    // If the launcher dies, a paused process cannot notice that and exit. The guardian then ends it.
    const guardian = guard(child.pid as number, '');
    child.kill('SIGSTOP');
    this.status.set('frozen');
    return () => {
      child.kill('SIGCONT');
      guardian.kill('SIGKILL');
      if (!this.isClosing) this.status.set('up');
    };
  }

  async close(): Promise<void> {
    this.isClosing = true;
    const { child, exited } = this.running;
    child.kill('SIGTERM');
    child.kill('SIGCONT'); // A paused process does not handle SIGTERM.
    const killTimer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await exited.finally(() => clearTimeout(killTimer));
  }

  private async revive(): Promise<void> {
    await this.restartAfter;
    while (!this.isClosing) {
      this.running = startShop(this.settings);
      try {
        return await this.opened();
      } catch {
        await sleep(RETRY_MS);
      }
    }
  }
}
