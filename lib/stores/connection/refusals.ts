import { StoreFailure } from '../../engine/store/lock-store.interface.js';

/** The server works and has replied, but it does not allow the command, or cannot store its result safely. */
export class Refusal extends StoreFailure {}

/** The ACL patterns of the Redis user leave out a key of this lock. They may allow other locks. */
export class ForbiddenKey extends Refusal {}

/** The key of a lock has other data of the app. Other locks are not affected. */
export class KeyCollision extends StoreFailure {}
