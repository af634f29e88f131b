/** The failures that this package describes in its own words, and that have a specific remedy. */
export type FailureKind = 'collision' | 'database' | 'replicas' | 'sentinel' | 'slots' | 'tls';

/** The kind is not a field, because apps see these errors as the `cause` of a `LockBackendError`. */
const kinds = new WeakMap<Error, FailureKind>();

/** Labels an error, so that the log and the CLI can choose a remedy without parsing its message. */
export function withKind<Failure extends Error>(kind: FailureKind | undefined, error: Failure): Failure {
  if (kind !== undefined) kinds.set(error, kind);
  return error;
}

/** Ends the search in an app's error whose causes form a cycle. */
const MAX_CAUSES = 10;

/** The kind of an error, or else of its cause. */
export function kindOf(error: unknown, depth = 0): FailureKind | undefined {
  if (!(error instanceof Error) || depth > MAX_CAUSES) return undefined;
  return kinds.get(error) ?? kindOf(error.cause, depth + 1);
}
