import { Injectable, type CanActivate, type ExecutionContext } from '@nestjs/common';
import { GqlExecutionContext } from '@nestjs/graphql';

export interface User {
  readonly id: string;
}

interface Context {
  readonly req: { readonly headers: { readonly authorization?: string }; user?: User };
}

/** Stands in for an app's own guard in examples/cart.resolver.ts. The `Authorization` header is the user's ID. */
@Injectable()
export class LoginGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const { req } = GqlExecutionContext.create(context).getContext<Context>();
    const id = req.headers.authorization;
    if (id === undefined) return false;

    req.user = { id };
    return true;
  }
}
