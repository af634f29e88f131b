import { parseArgs } from 'node:util';

const WIDTH = 22;

/**
 * Parses the command line. Each option in `known` is a boolean flag unless it `takes` a value. That value is a
 * comma-separated list of its `names`, a `NUMBER` above 0, or any string. A `multiple` option may be repeated.
 */
export function readOptions(known) {
  const options = Object.entries({ ...known, help: { help: 'prints this' } });
  const line = ([name, { takes = '', names, help = names.join(', '), default: usual }]) =>
    `  --${name} ${takes}`.padEnd(WIDTH) + help + (usual === undefined ? '' : `; default: ${usual}`);
  const usage = `Options:\n${options.map(line).join('\n')}`;
  const { values } = parseArgs({
    options: Object.fromEntries(
      options.map(([name, { takes, multiple = false }]) => [name, { type: takes ? 'string' : 'boolean', multiple }]),
    ),
  });
  if (values.help) {
    console.log(usage);
    process.exit(0);
  }

  const read = ([name, { takes, names, default: usual }]) => {
    const value = values[name] ?? usual;
    if (value === undefined || (!names && takes !== 'NUMBER')) return [name, value];
    const chosen = names ? value.split(',') : Number(value);
    const isRight = names ? chosen.every((each) => names.includes(each)) : chosen > 0;
    if (!isRight) throw new Error(`--${name} ${value} is not possible\n\n${usage}`);
    return [name, chosen];
  };
  return Object.fromEntries(options.map(read));
}
