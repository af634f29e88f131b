/** Removes spaces, line ends, a byte-order mark, and the quotes that `docker --env-file` leaves around a value. */
export function trimAndUnquote(text: string): string {
  // A byte-order mark counts as a space.
  const [, , inner = text] = /^\s*(["'`])(.*)\1\s*$/su.exec(text) ?? [];
  return inner.trim();
}
