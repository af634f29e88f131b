// The parts of these packages that the recipe uses. They are only installed when it runs, but it is always type-checked.

declare module 'murlock' {
  import type { DynamicModule } from '@nestjs/common';

  export function MurLock(releaseTime: number, ...keyParams: string[]): MethodDecorator;

  export class MurLockModule {
    static forRoot(options: {
      redisOptions: object;
      wait: number;
      maxAttempts: number;
      logLevel: 'error';
    }): DynamicModule;
  }
}

declare module 'nestjs-redlock-universal' {
  import type { DynamicModule } from '@nestjs/common';
  import type { Redis } from 'ioredis';

  export function Redlock(options: { key: (...args: never[]) => string; ttl: number }): MethodDecorator;

  export class IoredisAdapter {
    constructor(client: Redis);
  }

  export class RedlockModule {
    static forRoot(options: { nodes: IoredisAdapter[]; retryAttempts: number; retryDelay: number }): DynamicModule;
  }
}
