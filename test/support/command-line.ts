/** Ends a program whose options are wrong. */
export function rejectOptions(message: string, validNames: readonly string[] = []): never {
  console.error([message, ...validNames].join('\n  '));
  process.exit(2);
}

/** The value of a numeric option. Ends the program unless it is a number of at least `least`. */
export function readNumber(option: string, text: string, least = 0): number {
  const value = text.trim() === '' ? NaN : Number(text);
  if (!(value >= least)) rejectOptions(`--${option} has to be a number of at least ${least}, not "${text}".`);
  return value;
}

/** The command for a shell that runs an npm script with these arguments. */
export function npmCommand(script: string, args: readonly string[]): string {
  const quote = (arg: string): string => (/^[\w.,=/:-]+$/u.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`);
  return `npm run ${script} -- ${args.map(quote).join(' ')}`;
}
