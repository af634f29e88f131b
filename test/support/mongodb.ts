import { freePort } from '../../tools/redis-server/free-port.js';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';
import { startInFolder } from './start-in-folder.js';

const MONGOD_PROGRAM: Program = {
  what: 'a MongoDB server (mongod)',
  find: () => findExecutable('MONGOD_BIN', 'mongod'),
  variable: 'MONGOD_BIN',
  install: {
    'conda-forge': 'micromamba install --channel conda-forge mongodb',
    macOS: 'brew install mongodb/brew/mongodb-community',
  },
};

const SERVER = `exec "$0" --dbpath "$HOME" --port "$1" --bind_ip 127.0.0.1 --nounixsocket --replSet test \\
  --setParameter enableTestCommands=1`;

/**
 * Starts a MongoDB server on loopback, and returns its URL. The server never outlives this process. Transactions need a
 * replica set, which the first client has to create with `replSetInitiate`.
 */
export async function startMongoDb(): Promise<string> {
  const port = await freePort();
  await startInFolder(['/bin/sh', '-c', SERVER, requireProgram(MONGOD_PROGRAM), `${port}`], 'Waiting for connections');
  return `mongodb://127.0.0.1:${port}/test?directConnection=true`;
}
