import { setup as setupOurs } from './ours.mjs';

/** The build of this package that `--before` names. */
export const setup = (connection) => setupOurs(connection, 'nestjs-redis-lock-before');
