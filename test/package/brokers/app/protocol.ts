// A test case passes `Settings` to the app as a command-line argument. The app reports what happens as lines of JSON.
import type { MicroserviceOptions } from '@nestjs/microservices';
import type * as controllers from './controllers.js';
import type * as filters from './filters.js';

export interface Settings {
  readonly server: MicroserviceOptions;
  readonly pattern: string;
  readonly controller: keyof typeof controllers;
  readonly filter?: keyof typeof filters;
  /** What the unlocked handler of `Siblings` does. */
  readonly sibling?: 'fails' | 'ends empty';
  /** What delays the locked handler of `Siblings`, besides its lock. */
  readonly delay?: 'a slow guard' | 'request scope';
  /** Whether the microservice is connected to an HTTP app. */
  readonly isHybrid?: boolean;
  readonly acknowledges: boolean;
  readonly redisUrl: string;
  readonly wait: number;
  readonly shutdownGrace: number;
}

export type Step = 'ready' | 'delivery' | 'run' | 'channel closed' | '1 s of shutdown';

export interface Entry {
  readonly kind: Step | 'warn' | 'error';
  readonly text?: string;
  readonly logger?: string;
}

export const settings = JSON.parse(process.argv[2]) as Settings;

export function report(kind: Entry['kind'], details?: Omit<Entry, 'kind'>): void {
  console.log(JSON.stringify({ kind, ...details }));
}
