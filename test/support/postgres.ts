import { existsSync, readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { freePort } from '../../tools/redis-server/free-port.js';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';
import { startInFolder } from './start-in-folder.js';

/** Debian installs each PostgreSQL version in a subfolder here, and none of them is on the PATH. */
const DEBIAN = '/usr/lib/postgresql';

const POSTGRES_PROGRAM: Program = {
  what: 'a PostgreSQL server (postgres)',
  find: () => findExecutable('POSTGRES_BIN', 'postgres', inDebian()),
  variable: 'POSTGRES_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install postgresql', macOS: 'brew install postgresql' },
};

/** PostgreSQL refuses to run as root. Debian's package creates this user for it. */
const AS_ITS_USER = `chown postgres "$HOME" && exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"`;

const SERVER = `"$0/initdb" --pgdata "$HOME/data" --username test --auth trust --no-sync &&
  exec "$0/postgres" -D "$HOME/data" -p "$1" -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c fsync=off \\
  -c max_connections="$2"`;

/** Starts a PostgreSQL server on loopback, and returns its URL. The server never outlives this process. */
export async function startPostgres(maxConnections = 100): Promise<string> {
  const port = await freePort();
  const command = ['/bin/sh', '-c', SERVER, dirname(requireProgram(POSTGRES_PROGRAM)), `${port}`, `${maxConnections}`];
  const asItsUser = process.getuid?.() === 0 ? ['/bin/sh', '-c', AS_ITS_USER] : [];
  await startInFolder([...asItsUser, ...command], 'ready to accept connections');
  return `postgres://test@127.0.0.1:${port}/postgres`;
}

function inDebian(): string[] {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN) : [];
  return versions.sort((a, b) => Number(b) - Number(a)).map((version) => `${DEBIAN}/${version}/bin/postgres`);
}
