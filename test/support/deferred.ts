/** A promise that the test settles, to stop the code under test at a known point. */
export type Deferred<T = void> = PromiseWithResolvers<T>;

export const deferred = <T = void>(): Deferred<T> => Promise.withResolvers<T>();
