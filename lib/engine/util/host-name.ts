import * as os from 'node:os';

/** The name of this machine, for people to read. An app's tests may mock it, or mock `os` and leave it out. */
export function hostName(): string {
  try {
    const name: unknown = os.hostname();
    return typeof name === 'string' && name !== '' ? name : 'localhost';
  } catch {
    return 'localhost';
  }
}
