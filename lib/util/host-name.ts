// An app's test may mock `os` with only the exports that the app uses. Importing a missing name would fail.
import * as os from 'node:os';

/** Returns the host name for display, or `'localhost'` if it is unavailable, as when a test has mocked `os`. */
export function hostName(): string {
  try {
    const name: unknown = os.hostname();
    return typeof name === 'string' && name !== '' ? name : 'localhost';
  } catch {
    return 'localhost';
  }
}
