import type { ProcessState } from '../control/shop-event.js';
import type { EventFeed } from '../control/event-feed.js';

const MESSAGES: Readonly<Record<ProcessState, string>> = {
  up: 'is back.',
  silent: 'does not respond.',
  frozen: 'is frozen.',
  down: 'died and is being restarted.',
};

/** The state of a process. Reports each change once to the page and to the terminal. */
export class Status {
  private state: ProcessState | undefined;

  constructor(
    private readonly name: string,
    private readonly feed: EventFeed,
  ) {}

  set(state: ProcessState): void {
    if (state === this.state) return;
    if (this.state !== undefined) console.log(`${this.name} ${MESSAGES[state]}`);
    this.state = state;
    void this.feed.report({ type: 'process', name: this.name, state });
  }
}
