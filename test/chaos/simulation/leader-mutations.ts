import { mutations } from './mutation.js';

const LEADERS = 'leader-election.ts';

/** Each mutation leaves out one rule of `lead()`. */
export const LEADER_MUTATIONS = mutations(['--leaders', '1'], {
  'a leader is not asked to finish when its app shuts down': {
    invariant: 'notified in time',
    file: LEADERS,
    find: 'for (const stop of this.#stops) stop.cancel(new LockClosedError());',
    replace: '',
  },
  'a waiting candidate cannot be stopped': {
    invariant: 'timeout',
    file: LEADERS,
    find: 'options: { ...options, signal: stop }',
    replace: 'options: { ...options, signal: undefined }',
  },
  'the next process leads before the leader has finished': {
    invariant: 'notified in time',
    file: LEADERS,
    find: 'const onStop = (): void => lock.stop(stop.reason);',
    replace: 'const onStop = (): void => void [lock.stop(stop.reason), lock.release()];',
  },
  'a process leads again at once after a failure': {
    invariant: 'fairness',
    file: LEADERS,
    find: '? RETRY_DELAY_MS : 0',
    replace: '? RETRY_DELAY_MS / 1_000 : 0',
  },
  'a process that starts without Redis gives up leading': {
    invariant: 'no crash',
    file: '../options/lead-options.ts',
    find: 'backendWait: Infinity',
    replace: 'backendWait: 0',
    weather: 'starts without a server',
  },
});
