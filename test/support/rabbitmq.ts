import { join } from 'node:path';
import { freePort } from '../../tools/redis-server/free-port.js';
import { findExecutable } from './find-executable.js';
import { requireProgram, type Program } from './require-program.js';
import { startInFolder } from './start-in-folder.js';

/** Debian's real server script. The wrapper on the PATH would use the system service's settings and user. */
const DEBIAN_RABBITMQ = '/usr/lib/rabbitmq/bin/rabbitmq-server';

const RABBITMQ_PROGRAM: Program = {
  what: 'a RabbitMQ server (rabbitmq-server)',
  find: () => findExecutable('RABBITMQ_SERVER_BIN', 'rabbitmq-server', [DEBIAN_RABBITMQ]),
  variable: 'RABBITMQ_SERVER_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install rabbitmq-server', macOS: 'brew install rabbitmq' },
};

/** Starts Erlang's port mapper, epmd, before the broker. If the broker started epmd, it would outlive the test. */
const RABBITMQ = 'epmd & until epmd -names >/dev/null 2>&1; do sleep 0.05; done; exec "$0"';

/** Starts a RabbitMQ broker on loopback, and returns its URL. The broker never outlives this process. */
export async function startRabbitMq(): Promise<string> {
  const [port, distribution, names] = [await freePort(), await freePort(), await freePort()];
  const settingsIn = (folder: string): Record<string, string> => ({
    RABBITMQ_MNESIA_BASE: folder,
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    RABBITMQ_CONFIG_FILE: join(folder, 'none'),
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_CRASH_DUMP_SECONDS: '0',
    ERL_EPMD_PORT: `${names}`,
    RABBITMQ_NODENAME: 'test@localhost',
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: `${port}`,
    RABBITMQ_DIST_PORT: `${distribution}`,
    RABBITMQ_LOGS: '-',
    RABBITMQ_CONF_ENV_FILE: '/dev/null',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1} +S 1:1',
  });
  const command = ['/bin/sh', '-c', RABBITMQ, requireProgram(RABBITMQ_PROGRAM)];
  await startInFolder(command, 'Server startup complete', settingsIn);
  return `amqp://guest:guest@127.0.0.1:${port}`;
}
