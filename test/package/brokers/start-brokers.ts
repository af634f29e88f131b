import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../../tools/redis-server/free-port.js';
import { findExecutable } from '../../support/find-executable.js';
import { startRabbitMq } from '../../support/rabbitmq.js';
import { requireProgram } from '../../support/require-program.js';
import { startInFolder } from '../../support/start-in-folder.js';

/** Starts the brokers on loopback, and returns their ports as environment variables. */
export async function startBrokers(): Promise<Record<string, number>> {
  return {
    MQTT_PORT: await startMosquitto(),
    NATS_PORT: await startNats(),
    KAFKA_PORT: await startMockKafka(),
    RABBITMQ_PORT: Number(new URL(await startRabbitMq()).port),
  };
}

/** Without a configuration file, Mosquitto 2 only listens on loopback. */
async function startMosquitto(): Promise<number> {
  const port = await freePort();
  await startInFolder([pathOf('mosquitto', 'MOSQUITTO_BIN'), '-p', `${port}`], ' running\n');
  return port;
}

async function startNats(): Promise<number> {
  const port = await freePort();
  const command = [pathOf('nats-server', 'NATS_SERVER_BIN'), '-a', '127.0.0.1', '-p', `${port}`];
  await startInFolder(command, 'Server is ready');
  return port;
}

/** librdkafka's mock broker lives as long as its client, here an idle consumer. It picks its own port, and logs it. */
async function startMockKafka(): Promise<number> {
  const command = [pathOf('kcat', 'KCAT_BIN'), '-C', '-t', 'idle', '-b', '', '-X', 'test.mock.num.brokers=1'];
  const beforePort = 'replaced with 127.0.0.1:';
  let log = '';
  await startInFolder(command, beforePort, (folder) => {
    log = join(folder, 'log');
    return {};
  });
  return Number.parseInt((await readFile(log, 'utf8')).split(beforePort)[1]);
}

function pathOf(name: string, variable: string): string {
  return requireProgram({
    what: name,
    find: () => findExecutable(variable, name, [`/usr/sbin/${name}`]),
    variable,
    install: { 'Debian, Ubuntu': `sudo apt-get install ${name}`, macOS: `brew install ${name}` },
  });
}
