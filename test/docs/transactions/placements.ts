import {
  Body,
  Controller,
  Injectable,
  Param,
  ParseIntPipe,
  Post,
  UseInterceptors,
  type DynamicModule,
  type INestApplication,
  type MiddlewareConsumer,
  type Type,
} from '@nestjs/common';
import { APP_INTERCEPTOR } from '@nestjs/core';
import { lockKey, WithLock, WithLockInterceptor } from 'nestjs-redis-lock';
import { applyDecorators } from '../../support/apply-decorators.js';
import type { HttpAppOptions } from '../../support/http-app.js';
import { Bank } from './bank.js';
import {
  CommitInConcatMap,
  CommitInTap,
  Transaction,
  Transactional,
  TransactionInterceptor,
  TransactionMiddleware,
} from './openers.js';

@Controller()
class InMethodController {
  constructor(private readonly db: Bank) {}

  @Post(':id/deposits')
  @WithLock('account:{0}')
  async deposit(@Param('id', ParseIntPipe) id: number, @Body('amount', ParseIntPipe) amount: number) {
    await this.db.transaction(async (tx) => {
      const balance = await this.db.readBalance(tx, id);
      await this.db.writeBalance(tx, id, balance + amount);
    });
  }
}

@Controller()
class InterceptedController {
  constructor(private readonly db: Bank) {}

  @Post(':id/deposits')
  @UseInterceptors(TransactionInterceptor)
  @WithLock(({ params }) => lockKey`account:${Number(params.id)}`)
  async deposit(@Param('id', ParseIntPipe) id: number, @Body('amount', ParseIntPipe) amount: number) {
    await this.db.addToBalance(id, amount);
  }
}

type Decorator = (target: object, name: any, descriptor: PropertyDescriptor) => void;

const argumentLock = () => WithLock('account:{0}') as Decorator;
const rawLock = () => WithLock(({ params }) => lockKey`account:${Number(params.id)}`) as Decorator;

/** The decorators of each part of the app. Lists are in source order, from top to bottom. */
interface Decorations {
  readonly handler?: Decorator[];
  readonly provider?: Decorator[];
  readonly controller?: ClassDecorator;
  /** Global interceptors. */
  readonly app?: Type[];
}

/** An app whose handler calls a provider. */
function appWith(on: Decorations): HttpAppOptions {
  @Injectable()
  class Accounts {
    constructor(readonly db: Bank) {}

    async deposit(id: number, amount: number) {
      await this.db.transaction(() => this.db.addToBalance(id, amount));
    }
  }

  @Controller()
  class AccountController {
    constructor(
      readonly db: Bank,
      private readonly accounts: Accounts,
    ) {}

    async deposit(@Param('id', ParseIntPipe) id: number, @Body('amount', ParseIntPipe) amount: number) {
      await this.accounts.deposit(id, amount);
    }
  }

  applyDecorators(Accounts.prototype, 'deposit', on.provider ?? []);
  applyDecorators(AccountController.prototype, 'deposit', [Post(':id/deposits'), ...(on.handler ?? [])]);
  on.controller?.(AccountController);
  const interceptors = (on.app ?? []).map((useClass) => ({ provide: APP_INTERCEPTOR, useClass }));
  return { controllers: [AccountController], providers: [Accounts, ...interceptors] };
}

function middlewareExcept(...routes: string[]): DynamicModule {
  class MiddlewareModule {
    configure(consumer: MiddlewareConsumer): void {
      consumer
        .apply(TransactionMiddleware)
        .exclude(...routes)
        .forRoutes(InMethodController);
    }
  }
  return { module: MiddlewareModule };
}

function useTransactions(app: INestApplication): void {
  app.useGlobalInterceptors(new TransactionInterceptor(app.get(Bank)));
}

export const IN_METHOD = { controllers: [InMethodController] };
export const IN_DECORATOR = appWith({ handler: [argumentLock(), Transactional()] });
export const IN_INTERCEPTOR = { controllers: [InterceptedController] };
export const ARGUMENT_IN_INTERCEPTOR = appWith({ handler: [Transaction(), argumentLock()] });

interface Placement {
  readonly opener: string;
  /** The app that follows docs/transactions.md. */
  readonly right: HttpAppOptions;
  readonly wrong: HttpAppOptions;
}

export const PLACEMENTS: readonly Placement[] = [
  {
    opener: 'the locked method',
    right: IN_METHOD,
    wrong: appWith({ handler: [Transactional()], provider: [argumentLock()] }),
  },
  {
    opener: 'a decorator that wraps a handler',
    right: IN_DECORATOR,
    wrong: appWith({ handler: [Transactional(), argumentLock()] }),
  },
  {
    opener: "a decorator that wraps a provider's method",
    right: appWith({ provider: [argumentLock(), Transactional()] }),
    wrong: appWith({ provider: [Transactional(), argumentLock()] }),
  },
  {
    opener: 'an interceptor on the method',
    right: IN_INTERCEPTOR,
    wrong: appWith({ handler: [rawLock(), UseInterceptors(TransactionInterceptor)] }),
  },
  {
    opener: 'a decorator that applies an interceptor',
    right: appWith({ handler: [Transaction(), rawLock()] }),
    wrong: appWith({ handler: [rawLock(), Transaction()] }),
  },
  {
    opener: 'an interceptor that commits in an operator',
    right: appWith({ handler: [UseInterceptors(CommitInConcatMap), rawLock()] }),
    wrong: appWith({ handler: [UseInterceptors(CommitInTap), rawLock()] }),
  },
  {
    opener: 'an interceptor on the class',
    right: appWith({ controller: UseInterceptors(WithLockInterceptor, TransactionInterceptor), handler: [rawLock()] }),
    wrong: appWith({ controller: UseInterceptors(TransactionInterceptor), handler: [rawLock()] }),
  },
  {
    opener: 'an APP_INTERCEPTOR',
    right: appWith({ app: [WithLockInterceptor, TransactionInterceptor], handler: [rawLock()] }),
    wrong: appWith({ app: [TransactionInterceptor, WithLockInterceptor], handler: [rawLock()] }),
  },
  {
    opener: 'useGlobalInterceptors()',
    right: { ...appWith({ app: [WithLockInterceptor], handler: [rawLock()] }), configure: useTransactions },
    wrong: { ...appWith({ handler: [rawLock()] }), configure: useTransactions },
  },
  {
    opener: 'middleware',
    right: { ...IN_METHOD, imports: [middlewareExcept(':id/deposits')] },
    wrong: { ...IN_METHOD, imports: [middlewareExcept()] },
  },
];
