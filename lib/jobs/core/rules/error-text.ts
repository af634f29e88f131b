import type { Job } from './job.js';

/** The most characters of `JobRun.error`. */
export const MAX_ERROR_LENGTH = 200;

/** A text that is too long keeps this share of the limit for its beginning, and the rest for its end. */
const HEAD_SHARE = 0.4;

/** The most characters that are read of one message. It exceeds the limit, because indentation is removed later. */
const MAX_MESSAGE_LENGTH = 10 * MAX_ERROR_LENGTH;

/** Causes can form a cycle, and a getter can return a new one each time. */
const MAX_CAUSES = 10;

/**
 * What the record says about an error: its name. If the job asks for messages, those of the error and of its causes
 * follow, as in `TypeError: fetch failed: read ECONNRESET`.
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

/** One line within the limit. The cut may split a surrogate pair, whose half is replaced like a control character. */
export function fitErrorText(text: string): string {
  return shorten(text, MAX_ERROR_LENGTH).replace(/[\p{Cc}\p{Cs}]/gu, ' ');
}

/** Cuts out the middle, because the reason is often at the end: after the query of an ORM, or in the last cause. */
function shorten(text: string, limit: number): string {
  if (text.length <= limit) return text;

  const head = Math.floor(limit * HEAD_SHARE);
  const tail = limit - head - 1;
  return `${text.slice(0, head)}…${text.slice(-tail)}`;
}

/** A subclass of `Error` that sets no name of its own is named after its class. */
function nameOf(error: unknown): string {
  if (typeof error !== 'object' || error === null) return `Thrown ${error === null ? 'null' : typeof error}`;

  const { name, stack } = error as Partial<Error>;
  // An object without a prototype has no constructor.
  const className = (error.constructor as { readonly name: string } | undefined)?.name ?? '';
  // The `name` of another object may be that of a customer.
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
      // Many errors quote the message of their cause.
      const isNew = message !== '' && !messages.some((earlier) => earlier.includes(message));
      if (isNew) messages.push(message);
      current = causeOf(current);
    }
  } catch {
    // A getter has thrown. The messages before it are still useful.
  }
  return messages;
}

/** The first error of an `AggregateError` stands for all. Node reports a refused connection that way, with no message. */
function causeOf(error: unknown): unknown {
  const { cause, errors } = (error ?? {}) as { readonly cause?: unknown; readonly errors?: unknown };
  return cause ?? (Array.isArray(errors) ? errors[0] : undefined);
}

function messageOf(error: unknown): string {
  const message = typeof error === 'object' && error !== null && 'message' in error ? error.message : error;
  return typeof message === 'string' ? message : '';
}
