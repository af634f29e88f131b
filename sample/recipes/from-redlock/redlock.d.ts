/** The parts that the recipe uses. The package has types, which TypeScript does not find in ES modules. */
declare module 'redlock' {
  import type { Redis } from 'ioredis';

  export interface Settings {
    retryCount?: number;
    retryDelay?: number;
    retryJitter?: number;
  }

  export default class Redlock {
    constructor(clients: Iterable<Redis>, settings?: Settings);
    acquire(keys: string[], ttl: number, settings?: Settings): Promise<{ release(): Promise<unknown> }>;
    using<T>(keys: string[], ttl: number, work: (signal: AbortSignal) => Promise<T>): Promise<T>;
  }
}
