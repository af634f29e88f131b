import { beforeEach, describe, expect, it } from '@jest/globals';
import { testEngine, type TestEngine } from '../../../../support/test-engine.js';
import { watch } from '../../../../support/watch.js';

describe('the health of a process whose first caller has begun to wait', () => {
  let world: TestEngine;

  beforeEach(async () => {
    world = testEngine();
    await world.occupy();
    watch(world.acquire('a', { wait: 60_000 }));
    await world.clock.advance(500);
  });

  it('only reports missing wake-ups once subscribing has taken longer than a distant server needs', async () => {
    expect(world.engine.health).toMatchObject({ wakeUps: 'opening', lacksWakeUps: false });
    await world.clock.advance(2_000);
    expect(world.engine.health).toMatchObject({ wakeUps: 'opening', lacksWakeUps: true });
    world.store.listener?.onOpen();
    expect(world.engine.health).toMatchObject({ wakeUps: 'open', lacksWakeUps: false });
  });

  it.each([
    ['breaks', undefined],
    ['is refused', new Error('NOPERM')],
  ])('reports missing wake-ups at once if the subscription %s', (_, refusal) => {
    world.store.listener?.onClosed(refusal);
    expect(world.engine.health.lacksWakeUps).toBe(true);
  });
});
