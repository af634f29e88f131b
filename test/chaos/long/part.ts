/** Something that went wrong, and the command that shows it again. */
export interface Problem {
  readonly what: string;
  readonly replay: string;
}

/** One row of the summary. */
export interface Part {
  readonly name: string;
  /** Counts of what it did, by their plural noun. If one is 0, the part has proved nothing. */
  readonly done: Record<string, number>;
  readonly problems: Problem[];
}

/** Times are those of `performance.now()`, which begins with the process. */
export interface Plan {
  readonly seed: number;
  /** The length of the whole run. */
  readonly totalMs: number;
  /** Whatever still runs at this time is ended. */
  readonly deadline: number;
  /** Adds a row to the summary. */
  readonly addPart: (name: string, counts: readonly string[]) => Part;
  readonly log: (text: string) => void;
}

export const timeUntil = (time: number): number => Math.max(0, time - performance.now());

export function countsOf({ done }: Part): string {
  return Object.entries(done)
    .map(([noun, count]) => `${count.toLocaleString('en-US')} ${noun}`)
    .join(', ');
}

export function count({ done }: Part, noun: string, more: number): void {
  done[noun] = (done[noun] ?? 0) + more;
}

function verdictOf({ done, problems }: Part): string {
  if (problems.length > 0) return 'FAILED';
  return Object.values(done).every((each) => each > 0) ? 'ok' : 'DID NOTHING';
}

export function summarize(heading: string, parts: readonly Part[]): { text: string; hasPassed: boolean } {
  const failed = parts.filter((part) => verdictOf(part) !== 'ok').length;
  const rows = parts.map((part) => `  ${verdictOf(part).padEnd(12)}${part.name.padEnd(28)}${countsOf(part)}`);
  const problems = parts.flatMap(({ name, problems }) =>
    problems.map(({ what, replay }) => `\n${name}: ${what}\n  replay: ${replay}`),
  );
  return {
    text: [heading, ...rows, ...problems, '', `${parts.length - failed} passed, ${failed} failed`].join('\n'),
    hasPassed: failed === 0 && parts.length > 0,
  };
}
