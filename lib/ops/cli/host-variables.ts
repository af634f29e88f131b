import { printValue } from '../../api/errors/print-value.js';
import { readIoredisText } from '../../locks/options/connection/ioredis-text.js';
import { faultOfAddress } from '../../locks/options/connection/server-address.js';
import { UsageError } from './report.js';

/** The variables that name a server without a URL, as in docs/configuration.md, each with the remedy for a mistake. */
const REMEDIES = {
  REDIS_HOST: 'Set it to a host name or an IP address alone. A port belongs in REDIS_PORT, and a URL in REDIS_URL.',
  REDIS_PORT: 'Set it to a number from 1 to 65535, or leave it out for the default port.',
  REDIS_PASSWORD: 'Set it to the password alone, or leave it out if the server has none.',
};

export const HOST_VARIABLES = Object.keys(REMEDIES);

/** Matches credentials in a host value: `user:secret@host`, `host,password=secret` or `host -a secret`. */
const MAY_CONTAIN_LOGIN = /[@=]|\S\s+\S/u;

/**
 * Returns the `connection` that an app makes from these variables, or `undefined` if there is no `REDIS_HOST`. The
 * rules are those of the module, so the command accepts the same values as the app.
 *
 * @throws {UsageError} when the module would reject a value.
 */
export function readHostVariables(env: NodeJS.ProcessEnv): object | undefined {
  if (env.REDIS_HOST === undefined) return undefined;

  const connection = { host: env.REDIS_HOST, port: env.REDIS_PORT, password: env.REDIS_PASSWORD };
  const fault = faultOfAddress(readIoredisText(connection, 'connection'));
  if (fault === undefined) return connection;

  const name = `REDIS_${fault.part.toUpperCase()}` as keyof typeof REMEDIES;
  const text = env[name] ?? '';
  const mayBeSecret = name === 'REDIS_PASSWORD' || MAY_CONTAIN_LOGIN.test(text);
  throw new UsageError(`${name} is ${mayBeSecret ? fault.value : printValue(text)}. ${REMEDIES[name]}`);
}
