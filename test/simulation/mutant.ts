import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { QUORUM, type Mutation } from './mutation.js';

const ROOT = new URL('../../', import.meta.url).pathname;
const PARTS = ['lib', 'test/simulation', 'test/support', 'jest.config.js', 'package.json'];
/** What jest also needs, to start its servers. */
const FOR_SPECS = ['test/harness', 'test/servers', 'test/unit', 'sample'];

/** How long the search for one mistake may take on a busy machine. */
const SEARCH_MS = 1_800_000;

/** The first violation, and how many worlds it took to find it. */
export interface Verdict {
  readonly worlds: number;
  readonly invariant: string | undefined;
  readonly what: string | undefined;
  /** The output of a simulation that failed. */
  readonly trouble: string | undefined;
}

/** Returns the text of the file with the mistake. Throws if the code to replace is not there exactly once. */
export function mutate({ name, file, find, replace }: Mutation): string {
  const text = readFileSync(join(ROOT, 'lib/engine', file), 'utf8');
  const count = text.split(find).length - 1;
  if (count !== 1)
    throw new Error(`The mutation "${name}" has to match once in lib/engine/${file}, not ${count} times.`);
  return text.replace(find, () => replace);
}

/** Runs the simulation, or the spec of the mistake, on a copy of the engine, with or without a mistake. */
export async function simulate(mutation: Mutation | undefined, seeds: number, from: number): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'mutant-'));
  try {
    for (const part of [...PARTS, ...(mutation?.spec === undefined ? [] : FOR_SPECS)])
      cpSync(join(ROOT, part), join(folder, part), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
    if (mutation !== undefined) writeFileSync(join(folder, 'lib/engine', mutation.file), mutate(mutation));
    if (mutation?.spec !== undefined) return await runSpec(folder, mutation.spec);
    const weather = mutation?.weather === undefined ? [] : ['--weather', mutation.weather];
    return readVerdict(
      await run(folder, ['--kind', kindFor(mutation), ...weather, ...(mutation?.options ?? [])], seeds, from),
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Mistakes in the engine are searched in worlds with one server, because these cost less. Mistakes in the quorum only show in its own worlds. */
function kindFor(mutation: Mutation | undefined): string {
  if (mutation === undefined) return 'all';
  return mutation.file.startsWith(QUORUM) || mutation.weather?.startsWith('quorum') ? 'quorum' : 'single';
}

function run(folder: string, which: readonly string[], seeds: number, from: number): Promise<string> {
  const program = ['--no-warnings', '--import', './test/support/register-ts.mjs', 'test/simulation/run.ts', '--json'];
  return runNode(folder, [...program, '--seeds', String(seeds), '--from', String(from), ...which]);
}

/** A spec finds the mistake if one of its tests fails. It does not if it cannot run. */
async function runSpec(folder: string, spec: string): Promise<Verdict> {
  const output = await runNode(folder, ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js', `test/${spec}`]);
  const summary = /^Tests: .*\d+ passed/mu.exec(output)?.[0];
  const trouble = summary === undefined ? output.slice(-2_000) : undefined;
  return {
    worlds: 0,
    invariant: summary?.includes('failed') === true ? 'a spec' : undefined,
    what: undefined,
    trouble,
  };
}

function runNode(folder: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: folder, timeout: SEARCH_MS }, (_, stdout, stderr) =>
      resolve(stdout + stderr),
    );
  });
}

function readVerdict(output: string): Verdict {
  try {
    const { worlds, invariant, what } = JSON.parse(output.trim().split('\n').at(-1) ?? '') as Verdict;
    return { worlds, invariant, what, trouble: undefined };
  } catch {
    return { worlds: 0, invariant: undefined, what: undefined, trouble: output.slice(-2_000) };
  }
}
