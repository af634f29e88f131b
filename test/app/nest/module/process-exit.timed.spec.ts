import { expect, it } from '@jest/globals';
import { runCompiled } from '../../../support/run-compiled.js';
import { uniqueKey } from '../../../support/unique-key.js';

const SCENES = [
  {
    scene: 'an app that does not compile',
    prints: "refused: Nest can't resolve dependencies of the NeedsWhatIsMissing",
  },
  { scene: 'an app that does not start', prints: 'refused: no luck' },
  { scene: 'an app without Redis', prints: 'refused: LockBackendError' },
  { scene: 'an app that has used locks', prints: 'refused: true' },
];

it.each(SCENES)(
  'a process ends by itself, with nothing left that keeps it alive ($scene)',
  async ({ scene, prints }) => {
    const env = { SCENE: scene, KEY_PREFIX: `${uniqueKey('app')}:` };
    const { output, exited } = await runCompiled('app/nest/programs/process-exit.ts', env);
    expect(await exited).toEqual({ code: 0, signal: null });
    expect(output()).toContain(prints);
    const idle = /idle for (\d+) ms/.exec(output())?.[1];
    expect(Number(idle)).toBeLessThan(500);
  },
);
