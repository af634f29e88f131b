/**
 * An error's message may reach clients, so it only gives a general reason for a failure (`shown`). This map keeps the
 * original text (`full`) for operators.
 */
const reasons = new WeakMap<Error, { readonly shown: string; readonly full: string }>();

/**
 * Records that `shown`, a part of the error's message, replaces the text `full`, which may contain a server address.
 */
export function noteFullReason(error: Error, shown: string, full: string): void {
  reasons.set(error, { shown, full });
}

/**
 * Returns the error's message with the original reason put back, for the log, the CLI and the dashboard. It may contain
 * a server address, so never put it into an error that the app can catch. This also works for an error that quotes its
 * cause's message, such as a transport's exception.
 */
export function fullMessageOf(error: Error): string {
  const reason = reasons.get(error) ?? reasons.get(error.cause as Error);
  if (reason === undefined) return error.message;

  // The message has the lock key before the reason, and the key may contain the same words. So take the last match.
  const { message } = error;
  const at = message.lastIndexOf(reason.shown);
  return at < 0 ? message : message.slice(0, at) + reason.full + message.slice(at + reason.shown.length);
}
