/** A program that some specs need besides Redis. */
export interface Program {
  /** The program's description, for the error message if it is missing. */
  readonly what: string;
  find(): string | undefined;
  /** The environment variable that can give the program's path. */
  readonly variable: string;
  /** The install command for each operating system. */
  readonly install: Readonly<Record<string, string>>;
}

/** Returns the path of a program. If it is missing, the test fails with the command that installs it. */
export function requireProgram(program: Program): string {
  const path = program.find();
  if (path === undefined) throw new Error(instructions(program));
  return path;
}

function instructions({ what, variable, install }: Program): string {
  const lines = Object.entries(install).map(([system, command]) => `  ${`${system}:`.padEnd(16)} ${command}`);
  return [`This test needs ${what}, but none was found. Install it, or set ${variable} to its path:`, ...lines].join(
    '\n',
  );
}
