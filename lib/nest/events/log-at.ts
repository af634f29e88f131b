import { Logger } from '@nestjs/common';
import { printable } from '../../api/errors/print-value.js';

type Level = 'error' | 'warn' | 'log' | 'debug';
type Texts = Readonly<Record<string, (...args: any[]) => string>>;
type Methods<T extends Texts> = { readonly [Name in keyof T]: (...args: Parameters<T[Name]>) => void };

const logger = new Logger('RedisLock');

/** Makes a method for each text, which logs it. Errors are logged with the stack of the last argument. */
export function logAt<T extends Texts>(level: Level, texts: T): Methods<T> {
  const methods = Object.entries(texts).map(([name, text]) => {
    const log = (...args: unknown[]): void => {
      try {
        const stack = level === 'error' ? [(args.at(-1) as Partial<Error> | null | undefined)?.stack] : [];
        logger[level](printable(text(...args)), ...stack);
      } catch {
        // The logger itself has failed. That must not disturb a lock, and there is no other place to report it.
      }
    };
    return [name, log];
  });
  return Object.fromEntries(methods) as Methods<T>;
}
