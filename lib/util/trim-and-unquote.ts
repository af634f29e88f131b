/** Removes spaces, line ends, a byte-order mark, and the quotes that `docker --env-file` leaves around a value. */
export function trimAndUnquote(text: string): string {
  // Both `\s` and `trim()` treat a byte-order mark as whitespace.
  const [, , inner = text] = /^\s*(["'`])(.*)\1\s*$/su.exec(text) ?? [];
  return inner.trim();
}
