import type { Session, SessionInit } from './session.js';

export interface ConnectionInit extends SessionInit {
  /** How long the server may take for one command, in ms. Default: a second, or more if the round trip is long. */
  readonly commandTimeout?: number | undefined;
  /** The longest delay between two connection attempts (dials). Default: a second. */
  readonly maxBackoffMs?: number;
  /** Whether to retry after a failed dial. If not, the next dial waits for `open()`. Default: always retry. */
  shouldRedial?(): boolean;
  /** The earliest `performance.now()` at which this process may learn that the master has moved. Default: never. */
  readonly addressValidUntil?: (() => number) | undefined;
  /**
   * Called with each session that has opened, before its first command. Returns how many ms are left of the server's
   * grace period after a restart or a failover.
   */
  beforeUse?(session: Session): number;
  /** Called whenever the server becomes usable. A new session may lead to another server than the last one. */
  onOpen?(isNewSession: boolean): void;
  /** Called when an open session has broken or was replaced. The connection reconnects by itself. */
  onDisconnect?(): void;
  /** Called for each failed dial while commands are being rejected. */
  onConnectFailure?(error: Error, failuresInARow: number): void;
}
