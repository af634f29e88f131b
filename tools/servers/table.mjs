import { table as markdown } from '../../test/support/markdown.mjs';

const number = (value) => value.toLocaleString('en-US');

/** The table for the terminal and docs/how-it-is-tested.md. */
export const table = ({ servers }) =>
  markdown(
    'lrr',
    ['Server', 'Tests passed', 'Failed'],
    servers.map(({ name, version, passed, failed }) => [`${name} ${version}`, ...[passed, failed.length].map(number)]),
  );
