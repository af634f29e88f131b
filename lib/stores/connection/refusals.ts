import { StoreFailure } from '../../engine/store/lock-store.interface.js';

/** The server works and has replied, but it does not allow the command, or cannot store its result safely. */
export class Refusal extends StoreFailure {}

/** The key of a lock has other data of the app. Other locks are not affected. */
export class KeyCollision extends StoreFailure {}
