/** What each error's message says about a failure, and the text that operators get in its place. */
const reasons = new WeakMap<Error, { readonly shown: string; readonly full: string }>();

/** Notes that `shown`, a part of the error's message, stands for `full`, which may have a server's address. */
export function noteFullReason(error: Error, shown: string, full: string): void {
  reasons.set(error, { shown, full });
}

/**
 * The message for the log, the CLI and the dashboard. Never put it into an error that an app can get. It also completes
 * the message of an error that quotes its cause, such as a transport's exception.
 */
export function fullMessageOf(error: Error): string {
  const reason = reasons.get(error) ?? reasons.get(error.cause as Error);
  if (reason === undefined) return error.message;

  // The reason follows the key, which may have the same words.
  const { message } = error;
  const at = message.lastIndexOf(reason.shown);
  return at < 0 ? message : message.slice(0, at) + reason.full + message.slice(at + reason.shown.length);
}
