import { Socket, type Server } from 'node:net';

export type Channel = 'responses' | 'log lines' | 'errors';

/** Secrets that must not appear in any response, log line or error: lock owner tokens and test passwords. */
const SECRETS: readonly (readonly [what: string, form: RegExp])[] = [
  ['a token', /[\w.-]{1,64}:\d{1,7}:[a-z0-9]{6,13}#[a-z0-9]/],
  ['a password', /hunter2|rediss?:\/\/[^\s/@]{0,64}:(?!\*)[^\s/@]{1,64}@/],
];

/**
 * Clients must not see full Redis keys, which start with the app's prefix. The pattern ignores keys without the prefix,
 * which tests send themselves, and the dashboard's title, which shows the prefix to operators.
 */
const SERVER_SECRETS: typeof SECRETS = [['a key', /(?<!"location":\{"keyPrefix":")\bapp-[0-9a-f]{8}-[0-9a-f-]{27}:/]];

/** Matches a lock error in JSON that still has its `key`, `keys` or `cause` field. Clients must not see those. */
const INTERNAL_ERROR_FIELDS = /"code":"LOCK_.*"(key|keys|cause)":|"(key|keys|cause)":.*"code":"LOCK_/s;

/** Only this many characters of a text are scanned, because tests with hostile input can get huge responses. */
const MAX_LENGTH = 100_000;

/** Test proxies and fake Redis servers. Their traffic is not an app's response, so it is not scanned for leaks. */
const relays = new WeakSet<Server>();

export function markAsRelay(server: Server): void {
  relays.add(server);
}

/** Scans everything that the apps of one spec file send and log, and collects the leaked secrets it finds. */
export class LeakWatch {
  readonly #found: string[] = [];

  look(channel: Channel, whole: string): void {
    const text = whole.slice(0, MAX_LENGTH);
    const forms = channel === 'log lines' ? SECRETS : [...SECRETS, ...SERVER_SECRETS];
    const leaks = forms.filter(([, form]) => form.test(text)).map(([what]) => what);
    if (channel !== 'log lines' && INTERNAL_ERROR_FIELDS.test(text)) leaks.push('a field of an error');
    if (leaks.length > 0) this.#found.push(`${leaks.join(' and ')} among the ${channel}: ${text.slice(0, 2_000)}`);
  }

  /** Returns the leaks that were found since the last call. */
  take(): string[] {
    return this.#found.splice(0);
  }
}

/** Scans all data that this process's servers write to sockets. Returns a function that stops scanning. */
export function watchServers(watch: LeakWatch): () => void {
  const sockets = Socket.prototype as unknown as SocketWrites;
  const { _write, _writev } = sockets;
  sockets._write = function (chunk, ...rest) {
    if (sendsResponses(this)) watch.look('responses', textOf(chunk));
    return _write.call(this, chunk, ...rest);
  };
  sockets._writev = function (chunks, ...rest) {
    if (sendsResponses(this)) watch.look('responses', chunks.map(({ chunk }) => textOf(chunk)).join(''));
    return _writev.call(this, chunks, ...rest);
  };
  return () => void Object.assign(sockets, { _write, _writev });
}

/** The internal socket methods that Node's streams call to write one chunk or several. */
interface SocketWrites {
  readonly server?: Server | null;
  _write(this: SocketWrites, chunk: unknown, ...rest: readonly unknown[]): void;
  _writev(this: SocketWrites, chunks: readonly { readonly chunk: unknown }[], ...rest: readonly unknown[]): void;
}

function sendsResponses({ server }: SocketWrites): boolean {
  return server !== undefined && server !== null && !relays.has(server);
}

function textOf(chunk: unknown): string {
  return typeof chunk === 'string' ? chunk : Buffer.from(chunk as Uint8Array).toString('latin1');
}

declare global {
  // Each spec file has its own `leakWatch`, because Jest gives each file its own global object.
  var leakWatch: LeakWatch | undefined;
}

/** Scans a text for leaked secrets. Test helpers call this for each log line and error that they capture. */
export function lookAt(channel: Channel, text: string): void {
  globalThis.leakWatch?.look(channel, text);
}
