// The ways in which apps open a transaction outside of the method that uses it.
import type { ServerResponse } from 'node:http';
import {
  applyDecorators,
  Injectable,
  UseInterceptors,
  type CallHandler,
  type NestInterceptor,
  type NestMiddleware,
} from '@nestjs/common';
import { concatMap, from, lastValueFrom, tap } from 'rxjs';
import { Bank } from './bank.js';

/** Opens the transaction by replacing the method with a wrapper. */
export function Transactional() {
  return (_target: object, _name: string, descriptor: PropertyDescriptor): void => {
    const method = descriptor.value as (...args: unknown[]) => Promise<unknown>;
    descriptor.value = function inTransaction(this: { db: Bank }, ...args: unknown[]) {
      return this.db.transaction(() => method.apply(this, args));
    };
  };
}

@Injectable()
export class TransactionInterceptor implements NestInterceptor {
  constructor(private readonly db: Bank) {}

  intercept(_: unknown, next: CallHandler) {
    return from(this.db.transaction(() => lastValueFrom(next.handle())));
  }
}

/** Opens the transaction in an interceptor. */
export const Transaction = () => applyDecorators(UseInterceptors(TransactionInterceptor));

@Injectable()
export class CommitInConcatMap implements NestInterceptor {
  constructor(private readonly db: Bank) {}

  async intercept(_: unknown, next: CallHandler<unknown>) {
    const sql = await this.db.begin();
    const handled = this.db.current.run(sql, () => next.handle());
    return handled.pipe(
      concatMap(async (result) => {
        await this.db.commit(sql);
        return result;
      }),
    );
  }
}

@Injectable()
export class CommitInTap implements NestInterceptor {
  constructor(private readonly db: Bank) {}

  async intercept(_: unknown, next: CallHandler<unknown>) {
    const sql = await this.db.begin();
    const handled = this.db.current.run(sql, () => next.handle());
    return handled.pipe(tap(() => void this.db.commit(sql)));
  }
}

@Injectable()
export class TransactionMiddleware implements NestMiddleware {
  constructor(private readonly db: Bank) {}

  async use(_: unknown, response: ServerResponse, next: () => void): Promise<void> {
    const sql = await this.db.begin();
    response.once('close', () => void this.db.commit(sql));
    this.db.current.run(sql, next);
  }
}
