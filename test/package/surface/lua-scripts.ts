import { readdirSync } from 'node:fs';

export interface LuaScript {
  readonly name: string;
  /** The whole text, as Redis gets it. */
  readonly lua: string;
  /** Some scripts have a variant for a grace period. */
  readonly inGrace?: unknown;
}

const FOLDER = new URL('../../../lib/locks/stores/scripts/', import.meta.url);

/** Returns every script that the package sends to Redis, sorted by name. */
export async function readLuaScripts(): Promise<readonly LuaScript[]> {
  const files = readdirSync(FOLDER).filter((file) => /\.scripts?\.ts$/u.test(file));

  // Import one file at a time. Jest fails to link modules that are imported concurrently and share a dependency.
  const modules = await files.reduce<Promise<readonly object[]>>(
    async (earlier, file) => [...(await earlier), (await import(new URL(file, FOLDER).href)) as object],
    Promise.resolve([]),
  );

  const exported = modules.flatMap((module) => Object.values(module)).filter(isScript);
  const scripts = [...exported, ...exported.map(({ inGrace }) => inGrace).filter(isScript)];
  return scripts.sort((one, other) => (one.name < other.name ? -1 : 1));
}

function isScript(value: unknown): value is LuaScript {
  return typeof (value as { readonly lua?: unknown } | null | undefined)?.lua === 'string';
}
