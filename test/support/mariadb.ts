import { dirname } from 'node:path';
import { freePort } from '../../tools/redis-server/free-port.js';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';
import { startInFolder } from './start-in-folder.js';

const MARIADB_PROGRAM: Program = {
  what: 'a MariaDB server (mariadbd)',
  find: () => findExecutable('MARIADBD_BIN', 'mariadbd', ['/usr/sbin/mariadbd']),
  variable: 'MARIADBD_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install mariadb-server', macOS: 'brew install mariadb' },
};

const OPTIONS = '--no-defaults --datadir="$HOME/data" --user="$(id -un)"';
const SERVER = `"$2/../bin/mariadb-install-db" ${OPTIONS} --auth-root-authentication-method=normal >/dev/null 2>&1 &&
  exec "$0" ${OPTIONS} --port="$1" --bind-address=127.0.0.1 --socket="$HOME/socket" --innodb-flush-log-at-trx-commit=0`;

/** Starts a MariaDB server on loopback, and returns its URL. The server never outlives this process. */
export async function startMariaDb(): Promise<string> {
  const port = await freePort();
  const program = requireProgram(MARIADB_PROGRAM);
  await startInFolder(['/bin/sh', '-c', SERVER, program, `${port}`, dirname(program)], 'ready for connections');
  return `mysql://root@127.0.0.1:${port}/test`;
}
