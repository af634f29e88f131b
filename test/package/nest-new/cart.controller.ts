import { promisify } from 'node:util';
import { Controller, Post, Req } from '@nestjs/common';
import type { Request } from 'express';
import { WithLock } from 'nestjs-redis-lock';

declare module 'express-session' {
  interface SessionData {
    items: number;
  }
}

@Controller('cart')
export class CartController {
  @Post()
  @WithLock('cart:{0.sessionID}')
  async add(@Req() request: Request) {
    await reloadSession(request);
    const { session } = request; // a new object, so do not use @Session()
    session.items = (session.items ?? 0) + 1;
    await promisify(session.save).call(session);
    return session.items;
  }
}

async function reloadSession({ session }: Request) {
  try {
    await promisify(session.reload).call(session);
  } catch (error) {
    if ((error as Error).message !== 'failed to load session') throw error;
    await promisify(session.regenerate).call(session); // the session is new, or a logout has ended it
  }
}
