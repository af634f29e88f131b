import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RedisServer } from './redis-server.js';

const COMMAND = /^ACL SETUSER \S+ (.*)$/gmu;

export const PASSWORD = 'hunter2';

/** The `ACL SETUSER` rules of docs/redis.md for a single server and for a Cluster, without the optional `+info`. */
export const LEAST_ACL = readRules();

/** Creates a user with these rules, or replaces all its rules. */
export async function grant(
  server: Pick<RedisServer, 'command'>,
  rules: readonly string[],
  user = 'locks',
): Promise<void> {
  await server.command('ACL', 'SETUSER', user, 'reset', ...rules);
}

/** Keeps only the rules that grant access to keys, channels or commands. Drops those such as `on` and the password. */
export const grants = (rules: readonly string[]): string[] => rules.filter((rule) => /^[~&+]/u.test(rule));

export const urlFor = ({ url }: Pick<RedisServer, 'url'>, user = 'locks'): string =>
  url.replace('//', `//${user}:${PASSWORD}@`);

function readRules(): Record<'server' | 'cluster', readonly string[]> {
  const page = readFileSync(join(import.meta.dirname, '..', '..', 'docs/redis.md'), 'utf8');
  const [server = [], cluster = []] = [...page.matchAll(COMMAND)].map(([, rules = '']) =>
    rules
      .split(' ')
      .filter((rule) => rule !== '+info')
      .map((rule) => (rule.startsWith('>') ? `>${PASSWORD}` : rule)),
  );
  return { server, cluster: [...server, ...cluster] };
}
