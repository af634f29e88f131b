// The only ways in which today's code may differ from a release. A program that worked must not need an entry here.
import type { Explanation } from './compare.js';

export const V0_4_0 = '138295a8';
export const V0_5_0 = '3328d1e4';

const WITH_LOCK = 'constant, argument, function';
const ABOVE_THE_LOCK = 'NLM, NML, MNL';

const firstRun = (runs: string): string => runs.split('; ')[0]!;

// The columns of a case: method | lock | neighbour | order | caller

/** The record of 0.4.0 says what these cases have to do. */
export const REGRESSIONS_OF_0_5_0: readonly Explanation[] = [
  {
    kind: 'corrected result',
    reason: 'A Proxy above the lock hid the guard, the listener or the schedule below it.',
    releases: [V0_5_0],
    cases: ['* | * | bare Proxy | NLM | *'],
    changes: 'as in the other records',
  },
  {
    kind: 'corrected result',
    reason: 'A promise was refused as an Observable.',
    releases: [V0_5_0],
    cases: [`inferred | ${WITH_LOCK} | timer | ${ABOVE_THE_LOCK} | consumer, tracer, forgetter, event, cron`],
    changes: 'as in the other records',
  },
  {
    kind: 'corrected result',
    reason: 'A method that declares an Observable never ran for an event or a schedule.',
    releases: [V0_5_0],
    cases: [`observable | ${WITH_LOCK} | * | * | event, cron`],
    changes: 'as in the other records',
  },
];

export const OF_BEHAVIOUR: readonly Explanation[] = [
  ...REGRESSIONS_OF_0_5_0,
  {
    kind: 'corrected result',
    reason: 'A promise had the members of an Observable.',
    releases: [V0_5_0],
    cases: [`* | ${WITH_LOCK} | * | * | consumer`],
    changes: [['kind of result', 'then next pipe subscribe', 'then next']],
  },
  {
    kind: 'corrected result',
    reason: 'The method ran in the async context of the code that used its result.',
    releases: [V0_4_0, V0_5_0],
    cases: [`async, failing, inferred, observable | ${WITH_LOCK} | * | * | consumer`],
    changes: [['runs', /as consumer/u, (was) => was.replaceAll('as consumer', 'as caller')]],
  },
  {
    kind: 'corrected result',
    reason: 'A key function with a catch locked its fallback key.',
    releases: [V0_4_0, V0_5_0],
    cases: ['* | function | * | * | request, intruder'],
    changes: [['runs', /fallback/u, (was) => was.replaceAll('fallback', was.includes('secret') ? 'secret' : '7')]],
  },
  {
    kind: 'corrected result',
    reason: 'Under that fallback key, a request ran although its own key was taken.',
    releases: [V0_4_0, V0_5_0],
    cases: ['* | function | * | * | rival'],
    changes: [
      ['runs', /fallback/u, ''],
      ['arguments of the neighbour', '["7"]', ''],
      ['outcome', /^(?:200|410)/u, '409'],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'Before the pipes, a fallback key looks like the right one. So each key function that reads args waits.',
    releases: [V0_4_0, V0_5_0],
    cases: ['the pipes if a key function catches its read of args'],
    changes: [['small apps', 'locked', 'not locked']],
  },
  {
    kind: 'corrected result',
    reason: 'The method now runs in the context of its call, so it cannot change that of its subscriber.',
    releases: [V0_4_0, V0_5_0],
    cases: ['the context of an Observable whose method calls enterWith()'],
    changes: [['small apps', /^(?:method|LOCK_OPTIONS)$/u, 'caller']],
  },
  {
    kind: 'corrected result',
    reason: 'Under a tracer, a method could not read its private members.',
    releases: [V0_4_0],
    cases: ['* | * | * | * | tracer'],
    changes: [
      ['outcome', 'TypeError', /^(?:done|GoneException|LOCK_OPTIONS)$/u],
      ['runs', /; /u, firstRun],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'A retry through a Proxy failed as a reentry.',
    releases: [V0_4_0],
    cases: [`failing | constant, argument | retry | ${ABOVE_THE_LOCK} | request`],
    changes: [
      ['outcome', '500', '410'],
      ['runs', /^work/u, (was) => `${was}; ${was}`],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'A plain call of a method that returns an Observable failed after the method had run.',
    releases: [V0_4_0],
    cases: [`observable | ${WITH_LOCK} | * | * | *`],
    changes: [
      ['kind of result', 'then next', 'pipe subscribe'],
      ['outcome', 'LOCK_OPTIONS', 'done'],
      ['outcome', '500', '200 done'],
      ['unhandled rejection', 'LOCK_OPTIONS', ''],
      ['runs', /; /u, firstRun],
    ],
  },
  {
    kind: 'conflict between releases',
    reason:
      'Since 0.5.0, a call by the app waits for its subscriber. So it cannot run if the app drops its Observable.',
    releases: [V0_4_0],
    cases: [`observable | ${WITH_LOCK} | * | * | forgetter`],
    changes: [
      ['runs', /^work/u, ''],
      ['arguments of the neighbour', '["7"]', ''],
    ],
  },
  {
    kind: 'conflict between releases',
    reason: 'A listener has to run without a subscriber, and cannot tell whether the emitter will subscribe later.',
    releases: [V0_5_0],
    cases: ['the runs of a listener before the caller of emitAsync() subscribes'],
    changes: 'as in the other records',
  },
  {
    kind: 'conflict between releases',
    reason: 'Since 0.5.0, a Proxy can retry or queue a handler. Without the hidden argument, that gives two holders.',
    releases: [V0_4_0],
    cases: [`* | * | Proxy, retry | ${ABOVE_THE_LOCK} | request, rival`],
    changes: [['arguments of the neighbour', '["7"]', '["7",{}]']],
  },
];

export const OF_COST: readonly Explanation[] = [
  {
    kind: 'conflict between releases',
    reason: 'Since 0.5.0, a job is not overdue after a deploy. For that, each job reads its record between its ticks.',
    releases: [V0_4_0],
    cases: ['a tick, an idle hour with 1 job'],
    changes: 'as in the other records',
  },
  {
    kind: 'conflict between releases',
    reason: 'Many jobs share those reads, which add at most 8 commands a second.',
    releases: [V0_4_0],
    cases: ['an idle hour with 1000 jobs'],
    changes: [['commands', '320', 320 + 8 * 3_600]],
  },
];
