import type { Socket } from 'node:net';
import { withKind } from '../../../api/errors/failure-kind.js';
import { SERVERNAME_ADVICE } from '../../../api/errors/remedies.js';

/**
 * Closes a socket with a TCP reset, which discards its unsent data. A socket that is still connecting or already ending
 * cannot be reset: Node would never close it, and the process could not exit.
 */
export function resetSocket(socket: Socket): void {
  if (socket.connecting || socket.writableEnded) {
    socket.destroy();
    return;
  }

  try {
    socket.resetAndDestroy();
  } catch {
    // `resetAndDestroy()` throws unless the socket is plain TCP.
    resetTlsOnClose(socket);
    socket.destroy();
  }
}

/** The TCP handle below a TLS socket. It is not part of Node's API, so any of it may be missing. */
interface TlsInternals {
  readonly _handle?: { readonly _parent?: { close: unknown; readonly reset?: unknown } } | null;
}

/**
 * Makes a TLS socket end with a reset. After an ordinary close, the kernel keeps resending lost data for up to two
 * minutes. An abandoned lock attempt could then acquire its key long after the cleanup for that attempt.
 *
 * Node has no public way to do this. Checked against Node 26. `socket.long.spec.ts` fails if it stops
 * working.
 */
function resetTlsOnClose(socket: Socket): void {
  const { _handle: tlsHandle } = socket as TlsInternals;
  const { _parent: tcpHandle } = tlsHandle ?? {};
  if (typeof tcpHandle?.reset === 'function') tcpHandle.close = tcpHandle.reset;
}

/** Creates the error for a connection attempt that has timed out. It names the step that was pending. */
export function openingTimeoutError(socket: Socket | undefined): Error {
  if (socket === undefined) return new Error('looking up the address or the credentials timed out');
  // A socket only gets its local port once the address of the server is known.
  const isLookingUp = socket.connecting && socket.localPort === undefined;
  if (isLookingUp) return new Error('the DNS lookup timed out (ETIMEDOUT)');
  if (socket.connecting) return new Error('connect ETIMEDOUT');
  if ((socket as { readonly secureConnecting?: boolean }).secureConnecting === true) {
    const message = 'the server does not answer the TLS handshake (ETIMEDOUT); it may be busy, or may not speak TLS';
    return withKind('tls', new Error(message));
  }
  return new Error('the server accepts connections but does not reply (ETIMEDOUT)');
}

/** A server gives no reason when it closes a connection before the handshake, so this lists the likely ones. */
export function explainEarlyClose(error: Error | undefined): Error {
  const [code] = /\b(?:ECONNRESET|EPIPE)\b/u.exec(error?.message ?? '') ?? [];
  const explainsItself = error !== undefined && code === undefined;
  if (explainsItself) return error;

  const causes =
    'it may expect TLS, have reached its client limit (maxclients), or be a proxy that does not know a command';
  const message = `the server closed the connection before it was ready; ${causes}`;
  return withKind('tls', new Error(code === undefined ? message : `${message} (${code})`));
}

/** Whether the certificate of the server lacks the name or address that was dialed. */
export function isWrongName({ code }: NodeJS.ErrnoException): boolean {
  return code === 'ERR_TLS_CERT_ALTNAME_INVALID';
}

/** Explains a certificate mismatch, which occurs even with a correct host if a Cluster or Sentinel announces an IP. */
export function explainWrongName({ message }: Error): Error {
  // For a certificate without addresses, Node's message ends with a colon and an empty list.
  return new Error(`${message.replace(/:\s*$/u, '')}; ${SERVERNAME_ADVICE}`);
}
