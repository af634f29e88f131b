/** For a value that the page relies on, although its type allows none. Throws if it is missing. */
export function required<Value>(value: Value | null | undefined): Value {
  if (value === undefined || value === null) throw new Error('The dashboard lacks a value that it relies on.');
  return value;
}
