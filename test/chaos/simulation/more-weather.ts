import { named } from '../../support/named.js';
import { CALM, type Conditions, type Weather } from './weather.js';

/** Redis is far away, many callers come at the same time, and most of them try only once. */
const FROM_AFAR: Conditions = {
  ...CALM,
  latency: 40,
  triesOnce: 0.7,
  beat: 150,
  callers: 8,
  holds: 60,
  ttls: [6_000],
  sharing: { chance: 0.97, permits: [Infinity] },
};

/** Callers extend their locks often, and connections fail for short times. */
const FAILED_EXTENSIONS: Conditions = {
  ...CALM,
  isGentle: false,
  resends: false,
  everySilence: 1_500,
  everyCut: 1_500,
  ttls: [300, 600],
  extensions: 0.4,
  extendsTo: 30_000,
  keeps: 0,
  steps: 12,
};

/** More kinds of worlds. A longer list of `WEATHERS` would change the worlds of all seeds, so these have their own list. */
export const MORE_WEATHERS: readonly Weather[] = named({
  'extensions that fail': FAILED_EXTENSIONS,
  'readers that try once from afar': FROM_AFAR,
  'calls that try once from afar': { ...FROM_AFAR, sharing: { chance: 0.97, permits: [24] } },
  'full memory': {
    ...CALM,
    isGentle: false,
    everyFull: 1_500,
    sharing: { chance: 0.5, permits: [2, 5, Infinity] },
    handOffs: 0.2,
  },
  // With the shorter leases, a release only wakes the next process. With the longer ones, it grants the key.
  'leaders that hang and die': {
    ...CALM,
    isGentle: false,
    everyDeath: 4_000,
    hangs: 2_000,
    startsAgainIn: 1_000,
    processes: 6,
    leaders: 1,
    callers: 0,
    lasts: 20_000,
    ttls: [1_500, 2_000],
  },
  'starts without a server': {
    ...CALM,
    isGentle: false,
    everyDeath: 2_000,
    everyRestart: 1_500,
    startsAgainIn: 1_000,
    processes: 2,
    leaders: 1,
    callers: 0,
    lasts: 12_000,
  },
  'a server clock that is set': { ...CALM, isGentle: false, everyLeap: 1_000, steps: 12, callers: 2 },
  'planned failovers': { ...CALM, isGentle: false, everyFailOver: 1_000, ttls: [600, 6_000] },
  'a server that is replaced behind its connections': { ...CALM, movesWithin: 3_000, ttls: [300, 1_200, 6_000] },
});
