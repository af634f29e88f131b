import type { PartState } from '../stage/shop-event.js';
import type { News } from '../stage/news.js';

const TOLD: Readonly<Record<PartState, string>> = {
  up: 'is back.',
  silent: 'does not respond.',
  frozen: 'is frozen.',
  down: 'died and is being restarted.',
};

/** The state of a process. Reports each change once to the page and to the terminal. */
export class Status {
  private state: PartState | undefined;

  constructor(
    private readonly name: string,
    private readonly news: News,
  ) {}

  set(state: PartState): void {
    if (state === this.state) return;
    if (this.state !== undefined) console.log(`${this.name} ${TOLD[state]}`);
    this.state = state;
    void this.news.report({ type: 'part', name: this.name, state });
  }
}
