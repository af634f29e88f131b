import { table as markdown } from '../../test/support/markdown.mjs';

const number = (value) => value.toLocaleString('en-US');

/** The table for the terminal and docs/how-it-is-tested.md. */
export const table = ({ servers }) =>
  markdown(
    'lrrr',
    ['Server', 'Tests passed', 'At the second try', 'Failed'],
    servers.map(({ name, version, passed, again, failed }) => [
      `${name} ${version}`,
      ...[passed, again, failed.length].map(number),
    ]),
  );
