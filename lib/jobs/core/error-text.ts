import type { Job } from './job.js';

/** The most characters of `JobRun.error`. */
export const MAX_ERROR_LENGTH = 200;

/** What the record says about an error: its name, and its message only if the job asks for that. */
export function errorTextOf({ recordsErrorMessage }: Job, error: unknown): string {
  try {
    const message = recordsErrorMessage ? messageOf(error) : '';
    return fitErrorText(message === '' ? nameOf(error) : `${nameOf(error)}: ${message}`);
  } catch {
    // A job can throw anything, even an object whose getters throw.
    return 'Error';
  }
}

/** One line within the limit. The cut may split a surrogate pair, whose half is replaced like a control character. */
export function fitErrorText(text: string): string {
  const cut = text.length > MAX_ERROR_LENGTH ? `${text.slice(0, MAX_ERROR_LENGTH - 1)}…` : text;
  return cut.replace(/[\p{Cc}\p{Cs}]/gu, ' ');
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

function messageOf(error: unknown): string {
  const message = typeof error === 'object' && error !== null && 'message' in error ? error.message : error;
  return typeof message === 'string' ? message : '';
}
