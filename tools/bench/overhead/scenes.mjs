/** The versions of Node in the published table. From Node 24 on, `AsyncLocalStorage` needs no hook on promises. */
export const NODES = ['24', '20'];

/** The other libraries, by the names of their modules in ../decorators/contestants. */
export const DECORATORS = ['murlock', 'anchan828', 'redlock-universal'];

/** How many requests are in flight, each on its own connection. */
export const CONNECTIONS = 32;

/** How often the route without a lock awaits. */
export const AWAITS = 200;

export const ROUTES = { locked: 'Locked', unlocked: `No lock, ${AWAITS} awaits` };

/** Each contestant has one process for each kind of app. */
export const KINDS = { plain: 'no', intercepted: 'yes' };
