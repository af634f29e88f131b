import { readFileSync } from 'node:fs';
import { table } from '../../test/support/markdown.mjs';
import { CONTESTANTS as LIBRARIES } from './contestants/index.mjs';
import { twoDigits } from './table.mjs';

/** The table for README.md, from the stored results. It shows a scene that this package wins, and one that it loses. */
export function headline() {
  const { scenes } = JSON.parse(readFileSync(new URL('results.json', import.meta.url), 'utf8'));
  const cellsOf = (scene, rival, figure) => {
    const [ours, other] = ['ours', rival].map((column) => scenes[scene][column].figures[figure]);
    return [twoDigits(ours.median), `${twoDigits(other.median)} (${LIBRARIES[other.contestant].title})`];
  };

  return table(
    'lrr',
    ['Time in ms', 'This package', 'Fastest other library'],
    [
      ['p99 wait, 40 callers on one key', ...cellsOf('hot-key', 'tuned', 'slowest')],
      ['One uncontended `withLock()`', ...cellsOf('request', 'atDefaults', 'time')],
    ],
  );
}
