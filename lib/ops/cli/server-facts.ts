import type { Probe } from './probe.js';

/** What a server says about itself. Proxies may say nothing. */
export interface ServerFacts {
  readonly product: string;
  readonly version: string | undefined;
  readonly mode: string | undefined;
  readonly role: string | undefined;
}

/** Every user may run `HELLO`, but servers before 6.2 only reply to `INFO`. Never rejects. */
export async function readFacts(probe: Probe): Promise<ServerFacts> {
  const hello = await probe.sendOptional((client) => client.call('HELLO'));
  if (Array.isArray(hello)) {
    const field = (name: string): string | undefined =>
      hello.includes(name) ? String(hello[hello.indexOf(name) + 1]) : undefined;
    return { product: field('server') ?? 'redis', version: field('version'), mode: field('mode'), role: field('role') };
  }

  const info = await probe.sendOptional((client) => client.info());
  const [version, mode, role] = ['redis_version', 'redis_mode', 'role'].map((name) => fieldOf(info, name));
  return { product: 'redis', version, mode, role };
}

/** Reads a field in the reply to `INFO`. */
export function fieldOf(info: unknown, name: string): string | undefined {
  return typeof info === 'string' ? new RegExp(`^${name}:(\\S+)`, 'mu').exec(info)?.[1] : undefined;
}
