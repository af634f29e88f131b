import { ForbiddenException, Injectable, type CanActivate, type ExecutionContext } from '@nestjs/common';
import type { IncomingMessage } from 'node:http';

const LOCAL_HOSTS = new Set(['localhost', '127.0.0.1', '[::1]']);

/**
 * Allows requests from this machine only. Other machines cannot reach the port, but any web page that is open in a
 * browser here can send requests to it. So the guard checks `Origin`, which names the sending page. It also checks
 * `Host`, because anybody can point a domain at 127.0.0.1.
 */
@Injectable()
export class LocalGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const { host = '', origin } = context.switchToHttp().getRequest<IncomingMessage>().headers;
    const isLocal = LOCAL_HOSTS.has(host.replace(/:\d+$/, ''));
    if (isLocal && (origin === undefined || origin === `http://${host}`)) return true;
    throw new ForbiddenException('Only the page at http://localhost may do this, in a browser on the same machine.');
  }
}
