import { ForbiddenException, Injectable, type CanActivate, type ExecutionContext } from '@nestjs/common';
import type { IncomingMessage } from 'node:http';

const HERE = new Set(['localhost', '127.0.0.1', '[::1]']);

/**
 * Allows requests from this machine only. Other machines cannot reach the port, but any web page that is open in a
 * browser here can send requests to it. Browsers name the sender: `Origin` is the page, and `Host` the name that
 * resolved to this server. Anybody can point a name at 127.0.0.1.
 */
@Injectable()
export class LocalGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const { host = '', origin } = context.switchToHttp().getRequest<IncomingMessage>().headers;
    const isHere = HERE.has(host.replace(/:\d+$/, ''));
    if (isHere && (origin === undefined || origin === `http://${host}`)) return true;
    throw new ForbiddenException('Only the page at http://localhost may do this, in a browser on the same machine.');
  }
}
