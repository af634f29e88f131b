export interface Address {
  readonly host: string;
  readonly port: number;
}

/**
 * Translates the addresses that servers announce into addresses that this process can reach. It is `natMap` in ioredis,
 * and `nodeAddressMap` in node-redis.
 */
export type AddressMap = Readonly<Record<string, Address>> | ((address: string) => Address | null | undefined);

/** Returns `host:port`, the form used in Cluster redirections and in the address maps of ioredis and node-redis. */
export function formatAddress({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Splits at the last colon, because an IPv6 host contains colons too. */
export function parseAddress(address: string): Address {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
}

/** Translates the `host:port` that a server announces into the one that this process has to connect to. */
export function mapAddress(announced: string, map: AddressMap | null | undefined): string {
  const mapped = typeof map === 'function' ? map(announced) : map?.[announced];
  return mapped ? formatAddress(mapped) : announced;
}
