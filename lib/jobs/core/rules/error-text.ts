import type { Job } from './job.js';

/** The maximum length of `JobRun.error`, in characters. */
export const MAX_ERROR_LENGTH = 200;

/** When a long string is cut in the middle, this share of the result comes from its start, the rest from its end. */
const HEAD_SHARE = 0.4;

/**
 * Each message is cut to this length before its whitespace is collapsed. It is well above `MAX_ERROR_LENGTH`, because
 * much of a raw message may be indentation.
 */
const MAX_MESSAGE_LENGTH = 10 * MAX_ERROR_LENGTH;

/** How far a `cause` chain is followed. It can be endless: a cycle, or a getter that always returns a new error. */
const MAX_CAUSES = 10;

/**
 * Formats an error for the job record. By default, that is only the error's name. With `recordErrorMessage`, its
 * message and its causes' messages follow, as in `TypeError: fetch failed: read ECONNRESET`.
 */
export function errorTextOf({ recordsErrorMessage }: Pick<Job, 'recordsErrorMessage'>, error: unknown): string {
  try {
    const messages = recordsErrorMessage ? messagesOf(error) : [];
    return fitErrorText([nameOf(error), ...messages].join(': '));
  } catch {
    // A job can throw anything, even an object whose getters throw.
    return 'Error';
  }
}

/**
 * Shortens `text` to one line of at most `MAX_ERROR_LENGTH` characters. Control characters become spaces, and so does
 * half of a surrogate pair that the cut has split.
 */
export function fitErrorText(text: string): string {
  return shorten(text, MAX_ERROR_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
}

/** Shortens by cutting out the middle. The end often has the reason: after an ORM's query, or in the last cause. */
function shorten(text: string, limit: number): string {
  if (text.length <= limit) return text;

  const head = Math.floor(limit * HEAD_SHARE);
  const tail = limit - head - 1;
  return `${text.slice(0, head)}…${text.slice(-tail)}`;
}

/** Returns the error's `name`. Falls back to the class name, as for an `Error` subclass that does not set `name`. */
function nameOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return `Thrown ${error === null ? 'null' : typeof error}`;

  const { name, stack } = error as Partial<Error>;
  // An object without a prototype has no constructor.
  const className = (error.constructor as { readonly name: string } | undefined)?.name ?? '';
  // Only use `name` if the object has a stack. On a thrown non-error, it may be personal data, like a customer's name.
  const hasOwnName = typeof stack === 'string' && typeof name === 'string' && name !== '' && name !== 'Error';
  if (hasOwnName) return name;

  return className === '' ? 'Error' : className;
}

/** The messages of an error and of its causes, each as one line, the outermost first. */
function messagesOf(error: unknown): readonly string[] {
  const messages: string[] = [];
  try {
    let current = error;
    for (let depth = 0; depth <= MAX_CAUSES && current !== undefined; depth++) {
      const message = shorten(messageOf(current), MAX_MESSAGE_LENGTH).replace(/\s+/gu, ' ').trim();
      // Many errors already quote their cause's message, so do not add it twice.
      const isNew = message !== '' && !messages.some((earlier) => earlier.includes(message));
      if (isNew) messages.push(message);
      current = causeOf(current);
    }
  } catch {
    // A getter has thrown. The messages before it are still useful.
  }
  return messages;
}

/**
 * Returns the error's `cause`, or else the first error of an `AggregateError`. Node reports a refused connection as an
 * `AggregateError` that has no message of its own.
 */
function causeOf(error: unknown): unknown {
  const { cause, errors } = (error ?? {}) as { readonly cause?: unknown; readonly errors?: unknown };
  return cause ?? (Array.isArray(errors) ? errors[0] : undefined);
}

function messageOf(error: unknown): string {
  const message = typeof error === 'object' && error !== null && 'message' in error ? error.message : error;
  return typeof message === 'string' ? message : '';
}
