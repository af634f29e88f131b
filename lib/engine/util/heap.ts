import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { resourceLimits } from 'node:worker_threads';

const MB = 2 ** 20;

/** V8's young generation has three parts of `--max-semi-space-size` each. */
const SEMI_SPACES = 3;

/** In bytes, including garbage. */
export interface MemoryUse {
  readonly heap: number;
  /** Buffers, and other data that objects keep outside the heap. */
  readonly external: number;
}

export function memoryUse(): MemoryUse {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return { heap, external };
}

/** Like `heap`, but with the gaps between lasting objects, which count towards `HEAP_LIMIT` too. */
export function heapPagesSize(): number {
  return getHeapSpaceStatistics().reduce(
    (sum, space) => sum + (space.space_name.startsWith('new_') ? space.space_used_size : space.space_size),
    0,
  );
}

// An import would get the mock of an app's test, which may lack this export.
const { totalmem } = process.getBuiltinModule('node:os');

/** The memory of the machine, or of the container. */
const TOTAL_MEMORY = Math.min(totalmem(), process.constrainedMemory() || Infinity);

/** Buffers have no limit of their own. They may grow by this many bytes, which leaves the rest to the heap. */
export const EXTERNAL_LIMIT = TOTAL_MEMORY / 2;

/**
 * How many bytes of lasting data end the process. `heap_size_limit` also counts the young generation, which lasting
 * data cannot use. With `--max-old-space-size=64`, that can be 96 of 160 MB. Node has no API for either part.
 */
export const HEAP_LIMIT = Math.min(
  getHeapStatistics().heap_size_limit - SEMI_SPACES * (flagValue('max-semi-space-size') ?? 0) * MB,
  configuredOldSpace(),
);

/** Node prefers the percentage. */
function configuredOldSpace(): number {
  const percentage = flagValue('max-old-space-size-percentage');
  if (percentage !== undefined) return (TOTAL_MEMORY * percentage) / 100;

  return (flagValue('max-old-space-size') ?? resourceLimits.maxOldGenerationSizeMb ?? Infinity) * MB;
}

/** The last value counts, and 0 selects the default. */
function flagValue(name: string): number | undefined {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ').replaceAll('_', '-');
  const value = Number([...flags.matchAll(new RegExp(`--${name}=([\\d.]+)`, 'gu'))].at(-1)?.[1]);
  return value > 0 ? value : undefined;
}

/** Blocks the event loop for up to about 1 ms per MB of the heap. */
export function collectGarbage(): void {
  collect ??= exposeCollector();

  collect();
  // V8 frees Buffers in the background, and only counts them as freed in the next collection.
  collect({ type: 'minor' });
}

let collect: NodeJS.GCFunction | undefined;

/** The flag only affects contexts that are created while it is set, so the app gets no global `gc`. */
function exposeCollector(): NodeJS.GCFunction {
  if (globalThis.gc !== undefined) return globalThis.gc;

  setFlagsFromString('--expose-gc');
  try {
    return runInNewContext('gc') as NodeJS.GCFunction;
  } finally {
    setFlagsFromString('--no-expose-gc');
  }
}
