/*
 * The only ways in which today's code may differ from a release. A change must not break a program that worked.
 *
 * - A `corrected result` was wrong in the listed releases. No program that worked relied on it.
 * - In a `conflict between releases`, the working programs of two releases need different things.
 * - A `released break` has broken programs that worked, as the price of a fix that programs now rely on. Only a result
 *   that a release already has can get this label, so it excuses no new break.
 */
import type { Explanation } from './compare.js';

export const V0_4_0 = '138295a8';
export const V0_5_0 = '3328d1e4';
export const V0_6_0 = '6ab52155';
const V0_7_0 = '8ee1688d';
const V0_8_0 = '31f22317';
const V0_9_0 = 'e8022aa0';

const WITH_LOCK = 'constant, argument, function';
const ABOVE_THE_LOCK = 'NLM, NML, MNL';
const UNSHARED_MESSAGES = 'request by constant, request by arguments, event by constant, event by arguments';
const FIRST_HANDLERS = 'first handler by constant, first handler by arguments';
const SECOND_HANDLERS = 'second handler by constant, second handler by arguments';
const DELETIONS = 'deletes the route, deletes the route below a Proxy, deletes the schedule, deletes the listener';

const KEY_FUNCTION = 'a key function beside a pipe';

const firstRun = (runs: string): string => runs.split('; ')[0]!;

// The columns of a case in the grid: method | lock | neighbour | order | caller

/** Cases that 0.5.0 broke. Their correct behaviour is in the record of 0.4.0. */
export const REGRESSIONS_OF_0_5_0: readonly Explanation[] = [
  {
    kind: 'corrected result',
    reason: 'A Proxy above the lock hid the guard, the listener or the schedule below it.',
    releases: [V0_5_0],
    cases: [
      `* | ${WITH_LOCK} | bare Proxy | NLM | request, intruder, rival, event, cron`,
      '* | job | bare Proxy | NLM | *',
    ],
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

/** Cases that 0.6.0 broke. Their correct behaviour is in the record of 0.5.0. */
export const REGRESSIONS_OF_0_6_0: readonly Explanation[] = [
  {
    kind: 'corrected result',
    reason: 'An event with two handlers overtook an earlier message.',
    releases: [V0_6_0],
    cases: [`${UNSHARED_MESSAGES} | ${FIRST_HANDLERS}, ${SECOND_HANDLERS}`],
    changes: 'as in the other records',
  },
  {
    kind: 'corrected result',
    reason: 'The pipes ran without the lock if a key function only logged args.',
    releases: [V0_6_0],
    cases: ['the pipes if a key function catches its read of args', 'logs args | the lock of the pipe'],
    changes: 'as in the other records',
  },
  {
    kind: 'corrected result',
    reason: 'A route, a schedule or a listener came back after a decorator had deleted it.',
    releases: [V0_6_0],
    cases: [DELETIONS],
    changes: 'as in the other records',
  },
];

const CORRECTED_RESULTS: readonly Explanation[] = [
  ...REGRESSIONS_OF_0_5_0,
  ...REGRESSIONS_OF_0_6_0,
  {
    kind: 'corrected result',
    reason: 'A promise had the members of an Observable.',
    releases: [V0_5_0],
    cases: [`async, failing, inferred, generator | ${WITH_LOCK} | * | * | consumer`],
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
    cases: ['* | function | * | * | request, intruder', 'has a fallback | the lock of the method'],
    changes: [
      ['runs', /fallback/u, (was) => was.replaceAll('fallback', was.includes('secret') ? 'secret' : '7')],
      [KEY_FUNCTION, 'fallback', 'account:7'],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'Under that fallback key, a request ran although its own key was taken.',
    releases: [V0_4_0, V0_5_0],
    cases: ['* | function | * | * | rival', 'has a fallback | the response if the account is taken'],
    changes: [
      ['runs', /fallback/u, ''],
      ['arguments of the neighbour', '["7"]', ''],
      ['outcome', /^(?:200|410)/u, '409'],
      [KEY_FUNCTION, 'fallback', '409'],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'A request was refused because its fallback key was taken, although its own key was free.',
    releases: [V0_4_0, V0_5_0],
    cases: ['has a fallback | the response if the fallback is taken'],
    changes: [[KEY_FUNCTION, '409', 'account:7']],
  },
  {
    kind: 'corrected result',
    reason: 'Under a tracer, a method could not read its private members.',
    releases: [V0_4_0],
    cases: ['* | * | * | * | tracer'],
    changes: [['outcome', 'TypeError', /^(?:done|GoneException|LOCK_OPTIONS)$/u]],
  },
  {
    kind: 'corrected result',
    reason: 'A retry then repeated that method.',
    releases: [V0_4_0],
    cases: ['async, inferred, observable | * | retry | * | tracer'],
    changes: [['runs', /; /u, firstRun]],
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
    cases: [
      `observable | ${WITH_LOCK} | * | * | consumer, tracer, forgetter`,
      `observable | ${WITH_LOCK} | bare Proxy, bare function | ${ABOVE_THE_LOCK} | request, intruder`,
      'the context of an Observable whose method calls enterWith()',
    ],
    changes: [
      ['kind of result', 'then next', 'pipe subscribe'],
      ['outcome', 'LOCK_OPTIONS', 'done'],
      ['outcome', '500', '200 done'],
      ['unhandled rejection', 'LOCK_OPTIONS', ''],
      ['small apps', 'LOCK_OPTIONS', 'caller'],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'A retry then repeated that call.',
    releases: [V0_4_0],
    cases: [`observable | ${WITH_LOCK} | retry | * | consumer, event, cron`],
    changes: [['runs', /; /u, firstRun]],
  },
  {
    kind: 'corrected result',
    reason: 'A processor that returns an Observable failed its job, or completed it without running.',
    releases: [V0_4_0, V0_5_0],
    cases: ['an Observable'],
    changes: [
      [
        'a processor of BullMQ',
        /^a (?:failed with LOCK_OPTIONS|completed with an Observable)$/u,
        'a ran under order:7; a completed with done',
      ],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'Metadata that a decorator had deleted was still inherited.',
    releases: [V0_4_0],
    cases: [DELETIONS],
    changes: 'as in the other records',
  },
  {
    kind: 'corrected result',
    reason: 'A later call overtook a method that is not async.',
    releases: [V0_4_0],
    cases: ['other method | withLock(), acquire(), async method'],
    changes: [['the order of two calls', 'overtaken', 'in order']],
  },
  {
    kind: 'corrected result',
    reason: 'A later message overtook the second handler of an event.',
    releases: [V0_4_0, V0_5_0],
    cases: [`${SECOND_HANDLERS} | ${UNSHARED_MESSAGES}, ${FIRST_HANDLERS}`],
    changes: [['the order of two messages', 'overtaken', 'in order']],
  },
  {
    kind: 'corrected result',
    reason: 'A refused request left no line in the log, although its sender may not wait for the error.',
    releases: [V0_4_0, V0_5_0],
    cases: ['request | a refused lock, a refused key from the arguments'],
    changes: [['the log of a message', 'does not name the handler', 'names the handler']],
  },
  {
    kind: 'corrected result',
    reason: 'A shutdown closed the transport before a locked request had its response.',
    releases: [V0_4_0, V0_5_0],
    cases: ['a request | its result', 'a waiter of each kind'],
    changes: [
      ['the holder in a shutdown', 'the error Connection closed', 'done'],
      ['a shutdown', /Connection closed/u, (was) => was.replace('Connection closed', 'LOCK_CLOSED')],
    ],
  },
  {
    kind: 'corrected result',
    reason: 'A job had no record after Redis had lost it, so nothing reported a lost tick.',
    releases: [V0_4_0, V0_5_0],
    cases: ['Redis has lost its data'],
    changes: 'as in the other records',
  },
];

const CONFLICTS: readonly Explanation[] = [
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
    reason:
      'A locked handler that is registered first begins first since 0.6.0, if its lock needs no round trip. It began last.',
    releases: [V0_4_0, V0_5_0],
    cases: ['locked | plain, failing, empty'],
    changes: [['the handlers of one event, as they begin', 'second; first', 'first; second']],
  },
  {
    kind: 'conflict between releases',
    reason:
      'Before the pipes, a fallback key looks like the key of a function that only logs args. That key has to be locked.',
    releases: [V0_6_0],
    cases: ['has a fallback | the lock of the pipe, the pipes of two accounts'],
    changes: 'as in the other records',
  },
  {
    kind: 'conflict between releases',
    reason:
      'The early key has to be locked as in 0.5.0, and a fallback replaced as in 0.6.0. Further calls tell them apart.',
    releases: [V0_4_0, V0_5_0, V0_6_0],
    cases: ['has a fallback | the calls of the function'],
    changes: [[KEY_FUNCTION, /^[12]$/u, 4]],
  },
];

const RELEASED_BREAKS: readonly Explanation[] = [
  {
    kind: 'released break',
    reason: 'Since 0.5.0, a Proxy can retry or queue a handler. Without the hidden argument, that gives two holders.',
    releases: [V0_4_0],
    cases: [`* | * | Proxy, retry | ${ABOVE_THE_LOCK} | request, rival`],
    changes: [['arguments of the neighbour', '["7"]', '["7",{}]']],
  },
  {
    kind: 'released break',
    reason: 'Since 0.6.0, a method runs in the context of its call. So its enterWith() does not reach its Observable.',
    releases: [V0_5_0],
    cases: ['the context of an Observable whose method calls enterWith()'],
    changes: [['small apps', 'method', 'caller']],
  },
  {
    kind: 'released break',
    reason: 'Since 0.6.0, a fallback key decides nothing. Only the pipes and a second call show that a key is not one.',
    releases: [V0_4_0, V0_5_0],
    cases: ['logs args | the calls of the function, the pipe if the account is taken'],
    changes: 'as in the other records',
  },
  {
    kind: 'released break',
    reason: 'Since 0.6.0, a Proxy shows the guards below it again. It inherits all other metadata with them.',
    releases: [V0_5_0],
    cases: ['is a Proxy between two listeners, is a Proxy that copies only missing metadata'],
    changes: 'as in the other records',
  },
  {
    kind: 'released break',
    reason:
      'Since 0.6.0, a microservice responds before it closes. For that, onModuleDestroy() waits for a locked request.',
    releases: [V0_4_0, V0_5_0],
    cases: ['a request | the steps'],
    changes: 'as in the other records',
  },
  {
    kind: 'released break',
    reason: 'Since 0.6.0, a replica restores a lost record. It cannot tell that from a deleted one.',
    releases: [V0_4_0, V0_5_0],
    cases: ['an operator has deleted it'],
    changes: 'as in the other records',
  },
];

export const OF_BEHAVIOUR: readonly Explanation[] = [...CORRECTED_RESULTS, ...CONFLICTS, ...RELEASED_BREAKS];

export const OF_COST: readonly Explanation[] = [
  {
    kind: 'corrected result',
    reason:
      'A caller that had waited began with less than its ttl. Its process now sends an attempt instead of a renewal, ' +
      'and that script runs more commands inside Redis.',
    releases: [V0_4_0, V0_5_0, V0_6_0, V0_7_0, V0_8_0, V0_9_0],
    cases: ['a holder and its waiter'],
    changes: [['commands', '42', '49']],
  },
  {
    kind: 'released break',
    reason: 'Since 0.5.0, a job is not overdue after a deploy. For that, each job reads its record between its ticks.',
    releases: [V0_4_0],
    cases: ['a tick, an idle hour with 1 job'],
    changes: 'as in the other records',
  },
  {
    kind: 'released break',
    reason: 'Many jobs share those reads, which add at most 8 commands a second.',
    releases: [V0_4_0],
    cases: ['an idle hour with 1000 jobs'],
    changes: [['commands', '320', 320 + 8 * 3_600]],
  },
];
