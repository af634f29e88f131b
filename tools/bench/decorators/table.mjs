import { table } from '../../../test/support/markdown.mjs';
import { CHECKS } from './checks.mjs';

/** The table for docs/benchmarks.md, with a row for each check and a column for each library. */
export function toMarkdown({ versions, redis, node, cells }) {
  const libraries = Object.keys(cells);
  const rows = CHECKS.map(({ name, title }) => [title, ...libraries.map((library) => cells[library][name])]);
  const { 'nestjs-redis-lock': _ours, '@nestjs/core': nest, ...others } = versions;
  const used = Object.entries({ ...others, NestJS: nest, Redis: redis, Node: node });
  return `${table('l'.repeat(libraries.length + 1), ['Check', ...libraries], rows)}

${used.map((each) => each.join(' ')).join(', ')}.`;
}
