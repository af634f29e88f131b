import '@swc-node/register/esm-register';
import { query } from './accounts.mjs';

const { startPostgres } = await import('../../../test/support/postgres.ts');
const { startInFolder } = await import('../../../test/support/start-in-folder.ts');
const { cleanUpSince } = await import('../../../test/support/clean-up.ts');
const { freePort } = await import('../../redis-server/free-port.ts');

/** PostgreSQL refuses to run as root. Debian's package creates this user for it. */
const AS_ITS_USER = `chown postgres "$HOME" && exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"`;

const SERVER = `"$0/initdb" --pgdata "$HOME/data" --username test --auth trust --no-sync &&
  exec "$0/postgres" -D "$HOME/data" -p "$1" -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c fsync=off \
  -c max_connections="$2"`;

/** Starts a server like that of the tests, but with room for more than their 100 connections. */
export async function startDatabase(maxConnections) {
  const { folder, version } = await findInstallation();
  const stop = cleanUpSince();
  const port = await freePort();
  const command = ['/bin/sh', '-c', SERVER, folder, `${port}`, `${maxConnections}`];
  const asItsUser = process.getuid?.() === 0 ? ['/bin/sh', '-c', AS_ITS_USER] : [];
  await startInFolder([...asItsUser, ...command], 'ready to accept connections');
  return { url: `postgres://test@127.0.0.1:${port}/postgres`, version, stop };
}

/** Asks a server of the tests, so that both use the same programs. */
async function findInstallation() {
  const stop = cleanUpSince();
  const { rows } = await query(
    await startPostgres(),
    `select setting as folder, split_part(current_setting('server_version'), ' ', 1) as version
     from pg_config where name = 'BINDIR'`,
  );
  await stop();
  return rows[0];
}
