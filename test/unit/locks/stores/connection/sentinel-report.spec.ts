import { expect, it } from '@jest/globals';
import {
  lagsBehind,
  mastersOf,
  sentinelsToAsk,
  type SentinelReport,
  type SentinelState,
} from '../../../../../lib/locks/stores/connection/sentinel-report.js';

/** Builds a Sentinel's report. A peer that starts with `-` is one that the Sentinel considers down. */
const reportOf = (sentinel: string, master: string, peers: readonly string[]): SentinelReport => ({
  sentinel,
  master,
  epoch: 0,
  switchedAt: 0,
  receivedAt: 0,
  peers: peers.map((peer) => ({ address: peer.replace('-', ''), isUp: !peer.startsWith('-') })),
});

type Opinion = readonly [master: string, epoch?: number | undefined, switchedAt?: number];

const CASES: Record<string, readonly [readonly Opinion[], masters: readonly string[]]> = {
  'unknown without a report': [[], []],
  'the one with the greatest epoch, against the majority': [
    [
      ['a', 1],
      ['a', 1],
      ['b', 2],
    ],
    ['b'],
  ],
  'not that of a Sentinel which has switched to an older epoch': [
    [
      ['a', 0, 9],
      ['b', 2, 5],
    ],
    ['b'],
  ],
  'that of the majority if the epochs are equal': [
    [
      ['a', 1],
      ['a', 1],
      ['b', 1, 5],
    ],
    ['a'],
  ],
  'that of the latest switch if an epoch is unknown': [
    [
      ['a', 1],
      ['a', 1],
      ['b', undefined, 5],
    ],
    ['b'],
  ],
  'not one with an outdated epoch, even if another epoch is unknown': [[['a', 1, 9], ['a', 1], ['b', 2], ['b']], ['b']],
  'that of the majority if nothing else is known': [[['a'], ['b'], ['b']], ['b']],
  'undecided after a tie': [
    [['a'], ['b']],
    ['a', 'b'],
  ],
};

it.each(Object.entries(CASES))('the master is %s, in any order of the reports', (_, [opinions, masters]) => {
  const reports = opinions.map(([master, epoch, switchedAt = 0], index) => ({
    ...reportOf(`seed ${index}`, master, []),
    epoch,
    switchedAt,
  }));
  const seeds = reports.map(({ sentinel }) => sentinel);

  expect(mastersOf(seeds, reports)).toEqual(masters);
  expect(mastersOf(seeds, reports.toReversed())).toEqual(masters);
});

it.each<[string, SentinelReport[]]>([
  ['at the address of the seed and at its own', [reportOf('seed', 'wrong', ['a', 'b']), reportOf('c', 'wrong', [])]],
  ['at a new address after each restart', [reportOf('c', 'wrong', ['a']), reportOf('d', 'wrong', ['a', 'b'])]],
])('a Sentinel has one vote although it has replied %s', (_, minority) => {
  const majority = [reportOf('a', 'right', ['b', 'c', 'd']), reportOf('b', 'right', ['a', 'c', 'd'])];
  expect(mastersOf(['seed'], [...minority, ...majority])).toEqual(['right']);
});

/** A Sentinel that has just replied. */
const up = (address: string, ...peers: string[]): SentinelState => ({
  address,
  isDown: false,
  report: { ...reportOf(address, 'master', peers), receivedAt: 1 },
});
const down = (address: string, ...peers: string[]): SentinelState => ({
  address,
  isDown: true,
  report: reportOf(address, 'master', peers),
});
const unheard = (address: string): SentinelState => ({ address, isDown: true, report: undefined });

it.each<[string, SentinelState[], string[]]>([
  ['the peers of the seed that are up', [up('seed', 'a', '-b')], ['seed', 'a']],
  ['a peer from which the seed is cut off', [up('seed', '-a'), up('a', '-seed')], ['seed', 'a']],
  ['a peer from which the seed has not heard yet', [up('seed', 'a'), up('b', 'a', 'c')], ['seed', 'b', 'a']],
  ['no peer that is gone for good', [up('seed', '-a'), unheard('a')], ['seed']],
  [
    'no Sentinel of a group that the seed has left',
    [up('seed', 'c'), up('a', 'seed', 'b'), up('b', 'seed', 'a')],
    ['seed', 'c'],
  ],
  ['the former peers of a seed that knows none', [up('seed'), up('a', 'seed'), down('b')], ['seed', 'a', 'b']],
  [
    'the successors of the peers that the seed considers down',
    [up('seed', '-a'), up('b', 'c'), up('c', 'b')],
    ['seed', 'b', 'c'],
  ],
  ['the peers of the others while the seed is down', [down('seed', 'a'), up('a', 'b')], ['seed', 'a', 'b']],
  ['all that it knows if none has a report', [unheard('seed'), unheard('a')], ['seed', 'a']],
  [
    'ten peers at most, starting with those that it knows',
    [up('seed', ...'abcdefghijkl'), up('l')],
    ['seed', 'l', ...'abcdefghi'],
  ],
  [
    'ten peers at most, ending with those that were replaced',
    [down('seed'), ...[...'abcdefghij'].map((address) => down(address)), up('k', 'l')],
    ['seed', 'k', 'l', ...'abcdefgh'],
  ],
])('a process asks %s', (_, known, addresses) => {
  expect(sentinelsToAsk(['seed'], known)).toEqual(addresses);
});

it.each<[epoch: number | undefined, afterMs: number, earlierEpoch: number | undefined, lags: boolean]>([
  [7, 4_999, 8, true],
  [7, 5_000, 8, false],
  [8, 0, 8, false],
  [9, 0, 8, false],
  [undefined, 0, 8, false],
  [7, 0, undefined, false],
])('a reply with epoch %p, %p ms after one with epoch %p, lags behind: %p', (epoch, receivedAt, earlierEpoch, lags) => {
  const report = reportOf('balancer', 'a', []);
  expect(lagsBehind({ ...report, epoch, receivedAt }, { ...report, epoch: earlierEpoch })).toBe(lags);
});
