import { execFileSync } from 'node:child_process';
import { dirname, join } from 'node:path';
import { freePort } from '../../tools/redis-server/free-port.js';
import { eventually } from '../support/eventually.js';
import { findExecutable } from '../support/find-executable.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.mjs';
import { requireProgram, type Program } from '../support/require-program.js';
import { startInFolder } from '../support/start-in-folder.js';

const PROGRAM: Program = {
  what: 'Prometheus (prometheus, with promtool beside it)',
  find: () => findExecutable('PROMETHEUS_BIN', 'prometheus'),
  variable: 'PROMETHEUS_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install prometheus', macOS: 'brew install prometheus' },
};

export const requirePrometheus = (): string => requireProgram(PROGRAM);

/** Returns the output of promtool. If it finds a mistake, the error contains the output. */
export function promtool(...args: string[]): string {
  return execFileSync(join(dirname(requirePrometheus()), 'promtool'), args, { encoding: 'utf8', stdio: 'pipe' });
}

/** Returns the current value of each series that matches an expression. */
export type Query = (expression: string) => Promise<string[]>;

const SERVER = `echo "$1" > "$HOME/settings"; exec "$0" --config.file="$HOME/settings" --storage.tsdb.path="$HOME/data" --web.listen-address="$2"`;

/** Starts a Prometheus that reads `/metrics` at `target` every second. It ends with this process at the latest. */
export async function startPrometheus(target: string): Promise<Query> {
  const settings = {
    // A busy machine may need the whole interval for one scrape.
    global: { scrape_interval: '1s', scrape_timeout: '1s' },
    scrape_configs: [{ job_name: 'shop', static_configs: [{ targets: [target] }] }],
  };
  const address = `127.0.0.1:${await freePort()}`;
  // JSON is valid YAML.
  const command = ['/bin/sh', '-c', SERVER, requirePrometheus(), JSON.stringify(settings), address];
  await startInFolder(command, 'Server is ready');
  const query: Query = async (expression) => {
    const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query: expression })}`);
    const { data, error } = (await response.json()) as Answer;
    if (data === undefined) throw new Error(`${error}: ${expression}`);
    return data.result.map(({ value: [, value] }) => value);
  };
  await eventually(async () => (await query('up')).includes('1'), HANG_TIMEOUT_MS);
  return query;
}

interface Answer {
  readonly data?: { readonly result: readonly { readonly value: readonly [time: number, value: string] }[] };
  readonly error?: string;
}
