import { withKind } from '../../../api/errors/failure-kind.js';
import { StoreFailure, type StoreFailureInit } from '../../engine/store/lock-store.interface.js';

/** The server works and has replied, but it does not allow the command, or cannot store its result safely. */
export class Refusal extends StoreFailure {}

/** The Redis user's ACL denies access to one of this lock's keys. Other locks may still work. */
export class ForbiddenKey extends Refusal {}

/** The lock's key already holds data of another Redis type. Other locks are not affected. */
export class KeyCollision extends StoreFailure {
  constructor(message: string, init: StoreFailureInit) {
    super(message, init);
    withKind('collision', this);
  }
}
