// The same handler without a lock is the reference. Jest fails a test in which a rejection is not handled.
import { describe, expect, it } from '@jest/globals';
import { PLATFORMS } from '../../../support/http-app.js';
import { Dice } from '../../../support/random.mjs';
import { SEED } from '../../../support/seed.js';
import { INSIDE_LOCK, OUTSIDE_LOCK, ShapedApp, type Case, type Place } from './shaped-app.js';
import { SHAPES, type Shape } from './shapes.js';

const PAIRS = Number(process.env.PAIRS ?? 25);

/** The cases in which these shapes work without a lock. */
function casesOf(shapes: readonly Shape[]): Case[] {
  const has = (trait: keyof Shape): boolean => shapes.some((shape) => trait in shape);
  const transports = has('needsHttp') ? (['http'] as const) : (['http', 'graphql', 'tcp'] as const);
  const outcomes = has('skipsHandler') ? (['returns'] as const) : (['returns', 'throws', 'key is held'] as const);

  // In a microservice, nothing starts a lazy query.
  const isLazy = shapes.some(({ name }) => name.includes('lazy query'));
  const works = ({ transport }: Case): boolean => transport !== 'tcp' || !isLazy;

  return transports.flatMap((transport) => outcomes.map((outcome) => ({ shapes, transport, outcome }))).filter(works);
}

async function expectNoDifference(app: ShapedApp, given: Case): Promise<void> {
  const reference = await app.call('unlocked', given);

  for (const handler of ['beforePipes', 'afterPipes'] as const) {
    const { status, body, runs, commits } = await app.call(handler, given);
    const name = [...given.shapes.map((shape) => shape.name), given.transport, handler, given.outcome].join(' | ');
    if (given.outcome === 'key is held') {
      expect({ [name]: { status, runs } }).toEqual({ [name]: { status: reference.status, runs: 0 } });
      continue;
    }

    // After a cache hit, a key that needs the pipes is never acquired.
    const hasAcquired = runs > 0 || handler === 'beforePipes';
    const awaitedInside = commits.filter(
      ({ shape, place }) => shape.awaitsCommit && INSIDE_LOCK.some((each) => each === place),
    );
    const releasedEarly = hasAcquired && awaitedInside.some(({ wasLocked }) => !wasLocked);
    expect({ [name]: { status, body, runs, commits: commits.length, releasedEarly } }).toEqual({
      [name]: { ...reference, commits: reference.commits.length, releasedEarly: false },
    });
  }
}

describe.each(PLATFORMS)(
  'on $platform, a lock changes no response, and covers the work that Nest awaits inside it',
  ({ adapter }) => {
    it.each([...OUTSIDE_LOCK, ...INSIDE_LOCK])('beside each shape of interceptor: %s', async (place) => {
      const app = await new ShapedApp([place]).start(adapter);
      for (const shape of SHAPES) {
        // Transports mainly differ in how they treat an emitted promise, so the other shapes only use HTTP here.
        // The random pairs below try those shapes on the other transports.
        const cases = casesOf([shape]).filter(({ transport }) => transport === 'http' || shape.emitsPromise);
        await Promise.all(cases.map((given) => expectNoDifference(app, given)));
      }
    });

    it.each<[Place, Place]>([
      ['global', 'above the lock'],
      ['below the lock', 'above the lock'],
      ['above the lock', 'above the lock'],
      ['class, after ours', 'above the lock'],
    ])(`beside random pairs of shapes: %s, and %s (SEED=${SEED})`, async (outer, inner) => {
      const app = await new ShapedApp([outer, inner]).start(adapter);
      const dice = new Dice(SEED);

      for (let pair = 0; pair < PAIRS; pair += 1) {
        const shapes = [
          dice.pick(...SHAPES.filter(({ wrapsAny }) => wrapsAny)),
          dice.pick(...SHAPES.filter(({ needsHttp }) => !needsHttp)),
        ];
        await expectNoDifference(app, dice.pick(...casesOf(shapes)));
      }
    });
  },
);
