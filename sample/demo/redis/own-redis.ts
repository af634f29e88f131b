import { setTimeout as sleep } from 'node:timers/promises';
import { Subject } from 'rxjs';
import { startRedisProcess, type RedisProcess } from '../../../tools/redis-server/redis-process.js';

const RETRY_MS = 1_000;

/** The sample's own server, which faults may kill or freeze. If it dies, it restarts on the same port, without data. */
export class OwnRedis {
  /** Emits each change of the state. */
  readonly changes = new Subject<'up' | 'frozen' | 'down'>();
  readonly port: number;
  readonly url: string;
  private isClosing = false;
  private revived: Promise<void> = Promise.resolve();

  private constructor(
    private readonly binary: string,
    private server: RedisProcess,
  ) {
    this.port = server.port;
    this.url = server.url;
    this.watch();
  }

  static async start(binary: string): Promise<OwnRedis> {
    return new OwnRedis(binary, await startRedisProcess({ binary }));
  }

  /** Pauses the process: its connections stay open, but it does not respond. Returns a function that resumes it. */
  freeze(): () => void {
    this.send('SIGSTOP');
    this.changes.next('frozen');
    return () => {
      this.send('SIGCONT');
      this.changes.next('up');
    };
  }

  /** Kills the server like `kill -9`. Resolves when the new one responds. */
  async restart(): Promise<void> {
    await this.server.stop('SIGKILL');
    await this.revived;
  }

  async close(): Promise<void> {
    this.isClosing = true;
    await this.revived;
    await this.server.stop();
  }

  private send(signal: NodeJS.Signals): void {
    try {
      process.kill(this.server.pid, signal);
    } catch {
      // The server has died meanwhile, and is being restarted.
    }
  }

  private watch(): void {
    void this.server.exited.then(() => {
      if (this.isClosing) return;
      this.changes.next('down');
      this.revived = this.revive();
    });
  }

  private async revive(): Promise<void> {
    while (!this.isClosing) {
      try {
        this.server = await startRedisProcess({ binary: this.binary, port: this.port });
        this.watch();
        return this.changes.next('up');
      } catch {
        await sleep(RETRY_MS);
      }
    }
  }
}
