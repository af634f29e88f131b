import { table } from '../../../test/support/markdown.mjs';
import { CONTESTANTS } from '../decorators/contestants/index.mjs';
import { describeSpread, twoDigits } from '../table.mjs';
import { CONNECTIONS, DECORATORS, KINDS, ROUTES } from './scenes.mjs';

/** The table for docs/benchmarks.md. */
export function toMarkdown({ about: { node, nest, redis, cores, rounds }, scenes }) {
  const libraries = [...DECORATORS, 'ours'];
  const headings = [
    'Route',
    'Global interceptor',
    'By hand',
    ...libraries.map((name) => CONTESTANTS[name].package),
    'Ours ÷ best other decorator',
  ];
  const rowOf = ({ route, kind, cpu, ratio }) => [
    ROUTES[route],
    KINDS[kind],
    ...['by-hand', ...libraries].map((name) => twoDigits(cpu[name])),
    describeSpread(ratio),
  ];
  const rows = Object.keys(ROUTES).flatMap((route) => scenes.filter((scene) => scene.route === route).map(rowOf));

  return `${table('llrrrrrr', headings, rows)}

CPU time of the app for one request, in µs. NestJS ${nest} on Express, Node ${node}, Redis ${redis} on loopback, ${cores} cores, ${CONNECTIONS} connections. Each figure is the median of ${rounds} rounds in which the apps take turns. The range is that of the middle half of the rounds.`;
}
