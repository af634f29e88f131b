export interface Order {
  readonly buyer: number;
  /** The process that sold it. */
  readonly shop: string;
  /** The token of the lock that the sale was made under. */
  readonly fencingToken: number | undefined;
}

/** The stock and the orders of one item. */
export interface Ledger {
  readonly delivered: number;
  readonly stock: number;
  readonly sold: number;
  /** The latest orders, newest first. */
  readonly lastOrders: readonly Order[];
}

export interface Delivery {
  readonly id: string;
  readonly itemId: string;
  readonly amount: number;
}
