import { Socket, type Server } from 'node:net';

export type Channel = 'responses' | 'log lines' | 'errors';

/** Secrets that no channel may contain: tokens of holders, and the passwords of tests. */
const NOWHERE: readonly (readonly [what: string, form: RegExp])[] = [
  ['a token', /[\w.-]{1,64}:\d{1,7}:[a-z0-9]{6,13}#[a-z0-9]/],
  ['a password', /hunter2|rediss?:\/\/[^\s/@]{0,64}:(?!\*)[^\s/@]{1,64}@/],
];

/**
 * Secrets that clients must not get: keys with the prefix of an app. Tests may send their own keys, which have no
 * prefix. The dashboard's title shows the prefix to operators.
 */
const NOT_TO_CLIENTS: typeof NOWHERE = [['a key', /(?<!"location":\{"keyPrefix":")\bapp-[0-9a-f]{8}-[0-9a-f-]{27}:/]];

/** Finds fields that our errors must not have in responses to clients. */
const FIELDS_OF_ERRORS = /"code":"LOCK_.*"(key|keys|cause)":|"(key|keys|cause)":.*"code":"LOCK_/s;

/** Longer texts are cut, because hostile clients may get long responses. */
const MAX_LENGTH = 100_000;

/** Proxies between a client and Redis. They send no responses of their own. */
const relays = new WeakSet<Server>();

export function isRelay(server: Server): void {
  relays.add(server);
}

/** Checks everything that one spec file sends and logs, and collects the leaks. */
export class LeakWatch {
  readonly #found: string[] = [];

  look(channel: Channel, whole: string): void {
    const text = whole.slice(0, MAX_LENGTH);
    const forms = channel === 'log lines' ? NOWHERE : [...NOWHERE, ...NOT_TO_CLIENTS];
    const leaks = forms.filter(([, form]) => form.test(text)).map(([what]) => what);
    if (channel !== 'log lines' && FIELDS_OF_ERRORS.test(text)) leaks.push('a field of an error');
    if (leaks.length > 0) this.#found.push(`${leaks.join(' and ')} among the ${channel}: ${text.slice(0, 2_000)}`);
  }

  /** Returns the leaks that were found since the last call. */
  take(): string[] {
    return this.#found.splice(0);
  }
}

/** Checks all data that the servers of this process send over sockets. Returns a function that ends it. */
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

/** The methods by which Node's streams write one chunk or several. */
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
  // Each spec file has its own, because jest gives each file its own global object.
  var leakWatch: LeakWatch | undefined;
}

/** To be called by the helpers that receive the logs and errors of tests. */
export function lookAt(channel: Channel, text: string): void {
  globalThis.leakWatch?.look(channel, text);
}
