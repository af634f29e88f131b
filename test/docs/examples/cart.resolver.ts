import { createParamDecorator, UseGuards, type ExecutionContext } from '@nestjs/common';
import { Args, GqlExecutionContext, Mutation, Resolver } from '@nestjs/graphql';
import { WithLock } from 'nestjs-redis-lock';
import { LoginGuard, type User } from '../login.guard.js';

export abstract class Carts {
  abstract add(userId: string, item: string): Promise<string[]>;
}

const CurrentUser = createParamDecorator(
  (_: unknown, context: ExecutionContext) =>
    GqlExecutionContext.create(context).getContext<{ req: { user: User } }>().req.user,
);

@Resolver()
export class CartResolver {
  constructor(private readonly carts: Carts) {}

  @Mutation(() => [String])
  @UseGuards(LoginGuard)
  @WithLock('cart:{0.id}') // {0} is the user: one call per user at a time
  async addToCart(@CurrentUser() user: User, @Args('item') item: string): Promise<string[]> {
    return this.carts.add(user.id, item);
  }
}
