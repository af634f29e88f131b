/** The settings of one process of the shop. */
export class ShopSetting {
  constructor(
    readonly name: string,
    /** The process that has the stock and the page. */
    readonly stageUrl: string,
    /** Where the locks are. Without it, they are in the memory of this process. */
    readonly redisUrl?: string,
  ) {}
}
