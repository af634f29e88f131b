import { readFileSync } from 'node:fs';
import { table } from '../../test/support/markdown.mjs';
import { CONTESTANTS as LIBRARIES } from './contestants/index.mjs';
import { CONTESTANTS as DECORATOR_LIBRARIES } from './decorators/contestants/index.mjs';
import { cheapestDecorator } from './overhead/scenes.mjs';
import { twoDigits } from './table.mjs';

const scenesIn = (path) => JSON.parse(readFileSync(new URL(path, import.meta.url), 'utf8')).scenes;

/** The table for README.md, from the stored results. */
export function headline() {
  const speed = scenesIn('results.json');
  const ofSpeed = (scene, rival, figure) => {
    const { ours, [rival]: other } = speed[scene];
    return cellsOf(ours.figures[figure].median, other.figures[figure].median, LIBRARIES[other.contestant].title);
  };

  const isLockedRoute = ({ route, kind }) => route === 'locked' && kind === 'plain';
  const { cpu } = scenesIn('overhead/results.json').find(isLockedRoute);
  const decorator = cheapestDecorator(cpu);
  const ofRoute = cellsOf(cpu.ours, cpu[decorator], DECORATOR_LIBRARIES[decorator].package);

  return table(
    'lrr',
    ['Situation', 'This package', 'Fastest other library'],
    [
      ['40 callers on four processes want one key: p99 of the wait, in ms', ...ofSpeed('hot-key', 'tuned', 'slowest')],
      ['40 callers on four processes want one key: commands per lock', ...ofSpeed('hot-key', 'tuned', 'commands')],
      ['50 callers have a key each, and do no work: locks a second', ...ofSpeed('keys-50', 'atDefaults', 'rate')],
      [
        'One `withLock()` on a free key, after a pause: time per lock, in ms',
        ...ofSpeed('request', 'atDefaults', 'time'),
      ],
      ['A locked route with an empty handler: CPU time per request, in µs', ...ofRoute],
    ],
  );
}

function cellsOf(ours, theirs, library) {
  return [twoDigits(ours), `${twoDigits(theirs)} (${library})`];
}
