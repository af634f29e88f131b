import type { Observable } from 'rxjs';
import { AppLifecycle } from '../app-lifecycle.js';

/** Protected fields of Nest's `ServerKafka` and `ServerRMQ`. Checked against Nest 11.1 and 12.6. */
export interface RpcServer {
  readonly options?: { readonly run?: { readonly autoCommit?: boolean } };
  readonly channel?: Record<'_channel', unknown> | null;
  readonly noAck?: boolean;
  readonly queueOptions?: { readonly exclusive?: boolean; readonly autoDelete?: boolean };
}

/** The servers of the microservices of this process. Before Nest 11.1.4, the list is empty. */
export function rpcServers(): RpcServer[] {
  const servers: RpcServer[] = [];
  for (const { modules } of AppLifecycle.all().filter(({ state }) => state === 'open')) {
    const registry = (modules as { getRpcTargetRegistry?(): Observable<unknown> }).getRpcTargetRegistry?.();
    registry?.subscribe((server) => servers.push(server as RpcServer)).unsubscribe();
  }
  return servers;
}
