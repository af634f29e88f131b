// Users match log lines, so a next step follows the error's text and leaves that text intact.
import { describe, expect, it, jest } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { lockLog } from '../../../lib/events/redis-lock.logger.js';
import { cleanUp } from '../../support/clean-up.js';

const RUN = { due: 0, startedAt: 0, endedAt: 1, state: 'failed', attempt: 1, owner: 'host' } as const;

function lineAt(level: 'warn' | 'error', log: () => void): unknown {
  const spy = jest.spyOn(Logger.prototype, level).mockImplementation(() => undefined);
  cleanUp(() => spy.mockRestore());
  log();
  return spy.mock.lastCall?.[0];
}

describe.each([
  ['No stock', 'No stock.'],
  ['No stock.', 'No stock.'],
  ['No stock!', 'No stock!'],
])('after the error "%s"', (error, sentence) => {
  it('a failed run has a next step', () => {
    expect(lineAt('warn', () => lockLog.jobRunFailed('export', { ...RUN, error }))).toContain(
      `has failed: ${sentence} Fix the cause`,
    );
  });

  it('a failed call has a next step', () => {
    expect(lineAt('error', () => lockLog.callbackFailed('Shop.sell', new Error(error)))).toContain(
      `A call to Shop.sell has failed: ${sentence} Its caller`,
    );
  });

  it('an unhandled event has a next step', () => {
    expect(lineAt('error', () => lockLog.eventNotHandled('Shop.sell', 1, new Error(error)))).toContain(
      `An event was not handled by Shop.sell: ${sentence} Check whether`,
    );
  });
});
