/** What is sold, and to how many buyers. */
export const OFFER = { itemId: '1', pieces: 10, buyers: 50 } as const;
