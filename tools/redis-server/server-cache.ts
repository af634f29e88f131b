import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { checkServer } from './server-version.js';

/** A place from which a server can be downloaded without root. */
export interface ServerSource {
  /** The name of its folder in the cache. */
  readonly name: string;
  readonly description: string;
  /** The programs that can download from it. One of them has to be on the `PATH`. */
  readonly tools: readonly string[];
  /** The path of the server within its folder. */
  readonly binary: string;
  unpack(download: Download): void;
}

export interface Download {
  /** The path of one of the source's tools. */
  readonly tool: string;
  /** The folder to create. It is moved afterwards, so the server must not depend on this path. */
  readonly target: string;
  /** An empty folder for everything else that the tool writes. */
  readonly scratch: string;
  readonly env: NodeJS.ProcessEnv;
}

/**
 * The downloaded servers, in one folder for each source.
 *
 * Each download has a private folder, and its server enters the cache by one rename after it has run once. So no process
 * ever sees half a server, and no lock is needed. If two processes download at once, both use the first result.
 */
export class ServerCache {
  constructor(readonly folder = join(findCheckout(), '.cache', 'redis')) {}

  /** The first server of these sources that is in the cache and runs. An upgrade of the system can break one. */
  find(sources: readonly ServerSource[]): string | undefined {
    return sources.map((source) => this.#binaryOf(source)).find(runs);
  }

  /** Downloads a server, and returns its path. */
  download(source: ServerSource, tool: string, env: NodeJS.ProcessEnv): string {
    mkdirSync(this.folder, { recursive: true });
    this.#removeInterruptedDownloads();

    const partial = mkdtempSync(join(this.folder, `partial-${process.pid}-`));
    try {
      const target = join(partial, 'server');
      const scratch = join(partial, 'scratch');
      mkdirSync(scratch);
      source.unpack({ tool, target, scratch, env });
      rmSync(scratch, { recursive: true });
      checkServer(join(target, source.binary));

      this.#publish(source, target, join(partial, 'broken'));
      return this.#binaryOf(source);
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
  }

  #publish(source: ServerSource, unpacked: string, trash: string): void {
    const folder = join(this.folder, source.name);
    const binary = this.#binaryOf(source);
    try {
      if (existsSync(folder) && !runs(binary)) renameSync(folder, trash);
      renameSync(unpacked, folder);
    } catch (error) {
      // The rename fails if another process was faster. Its server may be in use already, so it stays.
      if (!runs(binary)) throw error;
    }
  }

  #removeInterruptedDownloads(): void {
    for (const name of readdirSync(this.folder)) {
      const pid = /^partial-(\d+)-/.exec(name)?.[1];
      if (pid === undefined || isRunning(Number(pid))) continue;

      try {
        rmSync(join(this.folder, name), { recursive: true, force: true });
      } catch {
        // The folder belongs to another user, or its tool is still writing. Nothing reads it.
      }
    }
  }

  #binaryOf(source: ServerSource): string {
    return join(this.folder, source.name, source.binary);
  }
}

/** This file runs from `tools` in the tests, and from `dist/tools` in the demo. */
function findCheckout(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (folder !== dirname(folder)) {
    if (existsSync(join(folder, 'nest-cli.json'))) return folder;
    folder = dirname(folder);
  }
  return process.cwd();
}

function runs(binary: string): boolean {
  if (!existsSync(binary)) return false;

  try {
    checkServer(binary);
    return true;
  } catch {
    return false;
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}
