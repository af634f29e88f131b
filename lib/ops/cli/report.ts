/** The exit codes, as docs/command-line.md describes them. */
export const EXIT = {
  ok: 0,
  /**
   * The key is not locked, or there is no such job. As with `grep`, 1 means that the command worked and the answer is
   * no.
   */
  free: 1,
  /** `check` has found a problem on the server, or `jobs --exit-code` a job in trouble. */
  problem: 1,
  usage: 2,
  /** The command itself could not be carried out. */
  failed: 3,
  notReleased: 4,
} as const;

/** The result of a command. Its strings are raw: they are escaped when they are printed. */
export interface Report {
  readonly exitCode: (typeof EXIT)[keyof typeof EXIT];
  /** The standard output with `--json`. */
  readonly json: object;
  /** The standard output without `--json`. */
  readonly lines: readonly Line[];
  /** For the standard error, so that they are still seen if the output goes into a pipe. */
  readonly notes?: readonly string[];
}

/** A line of text, or the cells of a table's row. */
export type Line = string | readonly string[];

/** The command was called in a wrong way. The message never repeats an argument that may contain a password. */
export class UsageError extends Error {}
