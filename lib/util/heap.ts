/*
 * Node's modules are only read when they are needed, and not imported. An app's test may mock them, which would affect
 * an import, but not `process.getBuiltinModule()`.
 */
import type * as V8 from 'node:v8';

const MB = 2 ** 20;

/** V8's young generation has three parts of `--max-semi-space-size` each. */
const SEMI_SPACES = 3;

/** V8's default young generation is smaller than this, even on a large machine. */
const MAX_DEFAULT_YOUNG = 384 * MB;

const v8 = (): typeof V8 => process.getBuiltinModule('node:v8');

/** In bytes, including garbage. */
export interface MemoryUse {
  readonly heap: number;
  /** Buffers, and other data that objects keep outside the heap. */
  readonly external: number;
}

export function memoryUse(): MemoryUse {
  const { used_heap_size: heap, external_memory: external } = v8().getHeapStatistics();
  return { heap, external };
}

/**
 * Like `MemoryUse.heap`, but includes the unused gaps between long-lived objects, which also count towards V8's heap
 * limit.
 */
export function heapPagesSize(): number {
  return v8()
    .getHeapSpaceStatistics()
    .reduce((sum, space) => sum + (space.space_name.startsWith('new_') ? space.space_used_size : space.space_size), 0);
}

let limits: MemoryUse | undefined;

/**
 * Returns two limits: `heap` is the size at which long-lived data crashes the process, and `external` is by how much
 * Buffers may grow.
 */
export function memoryLimits(): MemoryUse {
  limits ??= readLimits();
  return limits;
}

function readLimits(): MemoryUse {
  const total = Math.min(process.getBuiltinModule('node:os').totalmem(), process.constrainedMemory() || Infinity);

  // `heap_size_limit` also counts the young generation, which lasting data cannot use. With `--max-old-space-size=64`,
  // that can be 96 of 160 MB. Node has no API for either part.
  const young = SEMI_SPACES * (flagValue('max-semi-space-size') ?? 0) * MB;
  const most = v8().getHeapStatistics().heap_size_limit - young;
  // If the configured size is far below V8's actual limit, the flag is not in effect, so do not trust it. That happens
  // when an app loads `NODE_OPTIONS` from a `.env` file after Node has started.
  const heap = Math.min(most, Math.max(configuredOldSpace(total), most - MAX_DEFAULT_YOUNG));

  // Buffers have no limit of their own. Half of the machine or the container leaves the rest to the heap.
  return { heap, external: total / 2 };
}

/** The configured size of the old generation, in bytes. As in Node, the percentage flag overrides the absolute one. */
function configuredOldSpace(total: number): number {
  const percentage = flagValue('max-old-space-size-percentage');
  if (percentage !== undefined) return (total * percentage) / 100;

  const { resourceLimits } = process.getBuiltinModule('node:worker_threads');
  return (flagValue('max-old-space-size') ?? resourceLimits.maxOldGenerationSizeMb ?? Infinity) * MB;
}

/**
 * Reads a numeric Node flag. The last occurrence wins. Returns `undefined` if it is missing or 0, which selects the
 * default.
 */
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

/**
 * Returns V8's `gc()` function. The `--expose-gc` flag only affects contexts that are created while it is set, so the
 * app gets no global `gc`.
 */
function exposeCollector(): NodeJS.GCFunction {
  if (globalThis.gc !== undefined) return globalThis.gc;

  v8().setFlagsFromString('--expose-gc');
  try {
    return process.getBuiltinModule('node:vm').runInNewContext('gc') as NodeJS.GCFunction;
  } finally {
    v8().setFlagsFromString('--no-expose-gc');
  }
}
