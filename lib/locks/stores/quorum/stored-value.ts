/*
 * The engine uses one value for all attempts of a caller. On a quorum, the cleanup after a failed attempt may reach a
 * server late, and must not remove the value of a later attempt. So the servers store each value with the number of its
 * attempt.
 */

const SEPARATOR = '\u001f';

/** Appends the attempt number to the engine's value, which gives the value that the servers store. */
export function withNumber(value: string, attemptNumber: number): string {
  return `${value}${SEPARATOR}${attemptNumber}`;
}

/** Removes the attempt number from a stored value. A value without a number is returned unchanged. */
export function withoutNumber(storedValue: string): string {
  const end = storedValue.lastIndexOf(SEPARATOR);
  return end > 0 ? storedValue.slice(0, end) : storedValue;
}
