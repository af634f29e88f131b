import type { LockEvent, LockLostError, LockLostReason, LockRefusedReason, RedisLockService } from 'nestjs-redis-lock';
import { filter, type Observable } from 'rxjs';

/** The compiler checks these functions. Nothing calls them. */
export const EVENT_TYPES = {
  'type narrows an event'(locks: RedisLockService): void {
    locks.events$.subscribe((event) => {
      // @ts-expect-error -- only some events have keys
      void event.keys;
      // @ts-expect-error -- the tracing channel is not an event
      void (event.type === 'acquire');

      if (event.type === 'refused') void (event.reason satisfies LockRefusedReason);
      if (event.type === 'lost') void ([event.reason, event.error] satisfies [LockLostReason, LockLostError]);
      if (event.type === 'job') {
        void ([event.job, event.label, event.due] satisfies [string, string, number]);
        // @ts-expect-error -- the event of a job has no fencing token
        void event.fencingToken;
      }
    });
  },

  'LockEvent takes a type'(locks: RedisLockService): Observable<LockEvent<'lost'>> {
    // @ts-expect-error -- not each event is a loss
    void (locks.events$ satisfies Observable<LockEvent<'lost'>>);
    return locks.events$.pipe(filter((event): event is LockEvent<'lost'> => event.type === 'lost'));
  },
};
