/** The name of this process, in orders and on the dashboard. */
export const SHOP_NAME = process.env.SHOP_NAME ?? `shop-${process.pid}`;
