import { appendFileSync, readFileSync } from 'node:fs';

/** A step of a recipe that has an effect outside of the app, such as a payment. */
export interface Work {
  /** Identifies the work. If two runs have the same ID, the work was repeated. */
  readonly id: string;
  /** What the lock has to protect. */
  readonly resource: string;
}

export interface Reply {
  readonly task: number;
  /** 0 if the connection broke. */
  readonly status: number;
  readonly result?: unknown;
}

export type Phase = 'trouble' | 'recovery';

export type Entry =
  | { type: 'begin'; row: string; runId: string; work: Work; isPaused: boolean }
  | { type: 'end'; runId: string; outcome: 'done' | 'aborted'; hasLostLock: boolean }
  | { type: 'reply'; row: string; reply: Reply }
  | { type: 'phase'; phase: Phase };

/** One execution of some work. `begin` and `end` are positions in the journal. */
export interface Run extends Work {
  readonly begin: number;
  readonly end: number;
  readonly isPaused: boolean;
  readonly outcome: 'done' | 'aborted' | 'unfinished';
  readonly hasLostLock: boolean;
}

/** A file to which the spec and all replicas append. Its lines put their events in order, without a clock. */
export class Journal {
  readonly #entries: Entry[] = [];

  constructor(readonly file: string) {}

  add(entry: Entry): void {
    appendFileSync(this.file, `${JSON.stringify(entry)}\n`);
  }

  startOf(phase: Phase): number {
    return this.#read().findIndex((entry) => entry.type === 'phase' && entry.phase === phase);
  }

  repliesOf(row: string): Reply[] {
    return this.#read().flatMap((entry) => (entry.type === 'reply' && entry.row === row ? [entry.reply] : []));
  }

  runsOf(row: string): Run[] {
    const runs = new Map<string, Run>();
    for (const [position, entry] of this.#read().entries()) {
      if (entry.type === 'begin' && entry.row === row) {
        const begun = { ...entry.work, isPaused: entry.isPaused, begin: position };
        runs.set(entry.runId, { ...begun, end: Infinity, outcome: 'unfinished', hasLostLock: false });
      }
      if (entry.type === 'end') {
        const { runId, outcome, hasLostLock } = entry;
        const run = runs.get(runId);
        if (run) runs.set(runId, { ...run, end: position, outcome, hasLostLock });
      }
    }
    return [...runs.values()];
  }

  #read(): readonly Entry[] {
    const completeLines = readFileSync(this.file, 'utf8').split('\n').slice(this.#entries.length, -1);
    for (const line of completeLines) this.#entries.push(JSON.parse(line) as Entry);
    return this.#entries;
  }
}
