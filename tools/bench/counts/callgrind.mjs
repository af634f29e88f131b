// Counts the machine instructions of a process with Valgrind's Callgrind, whose 3.19 output this parses.
import { execFile } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const folder = mkdtempDisposableSync(join(tmpdir(), 'callgrind-'));
process.on('exit', () => folder.remove());

const control = (option, pid) => promisify(execFile)('callgrind_control', [option, String(pid)]);

/** Returns a program that runs `program` under Callgrind. It is only a few times slower until the counting starts. */
export function underCallgrind(program, name) {
  const path = join(folder.path, name);
  const options = '--tool=callgrind --quiet --instr-atstart=no --callgrind-out-file=/dev/null';
  writeFileSync(path, `#!/bin/sh\nexec valgrind ${options} '${program}' "$@"\n`, { mode: 0o755 });
  return path;
}

export const startCounting = (pid) => control('--instr=on', pid);

/** The instructions of all threads since the counting has started. Those of the kernel are not included. */
export async function instructionsOf(pid) {
  const { stdout } = await control('-e', pid);
  const counts = [...stdout.matchAll(/^\s*Th\s*\d+\s+([\d,]+)/gmu)].map(([, count]) =>
    Number(count.replaceAll(',', '')),
  );
  if (counts.length === 0) throw new Error(`Callgrind has no counts for process ${pid}:\n${stdout}`);
  return counts.reduce((sum, count) => sum + count);
}
