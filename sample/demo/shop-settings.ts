/** The settings of one shop process. */
export class ShopSettings {
  constructor(
    readonly name: string,
    /** The address of the control server, which keeps the stock and serves the page. */
    readonly controlUrl: string,
    /** The Redis that stores the locks. If this is undefined, the shop keeps its locks in memory. */
    readonly redisUrl?: string,
  ) {}
}
