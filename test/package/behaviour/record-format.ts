// A record as text. Cases that share the value of a fact share a line, so thousands of cases stay readable:
//
//   # runs
//   1 <- async, promise | * | request
//
// A line stands for all combinations of its columns. `*` stands for each value of an axis in the section `axes`.

/** One fact about one test case. `at` identifies the case: by a value for each axis of the grid, or else by name. */
export interface Observation {
  readonly fact: string;
  readonly at: readonly string[];
  readonly value: string;
}

export type Axes = Readonly<Record<string, readonly string[]>>;

/** One line of a record: the value of a fact, followed by the columns that identify its cases. */
type Row = readonly string[];

export function formatRecord(axes: Axes, observations: readonly Observation[]): string {
  const head = Object.entries(axes).map(([name, values]) => `${name} <- ${values.join(', ')}`);
  return ['# axes', ...head, ...formatFacts(axes, observations), ''].join('\n');
}

export function formatFacts(axes: Axes, observations: readonly Observation[]): string[] {
  const wholeAxes = Object.values(axes).map((values) => values.join(', '));
  const lines: string[] = [];

  for (const fact of new Set(observations.map((each) => each.fact))) {
    let rows: Row[] = observations.filter((each) => each.fact === fact).map(({ value, at }) => [value, ...at]);
    for (let column = 1; column < rows[0]!.length; column += 1) rows = mergeRows(rows, column);

    const texts = rows.map(([value, ...columns]) => {
      return `${value} <- ${columns.map((text, index) => (text === wholeAxes[index] ? '*' : text)).join(' | ')}`;
    });
    lines.push('', `# ${fact}`, ...texts.sort());
  }
  return lines;
}

/** Joins the rows that only differ in this column. */
function mergeRows(rows: readonly Row[], column: number): Row[] {
  const merged = new Map<string, Row>();
  for (const row of rows) {
    const others = row.with(column, '').join('|');
    const earlier = merged.get(others);
    merged.set(others, earlier === undefined ? row : row.with(column, `${earlier[column]}, ${row[column]}`));
  }
  return [...merged.values()];
}

export function parseRecord(text: string): { axes: Axes; observations: Observation[] } {
  const [head, ...sections] = text.trimEnd().split('\n\n').map(parseSection);
  const axes = Object.fromEntries(head!.lines.map(({ value, columns }) => [value, columns[0]!]));

  const observations = sections.flatMap(({ title, lines }) =>
    lines.flatMap(({ value, columns }) => {
      const choices = columns.map((values, index) => (values[0] === '*' ? Object.values(axes)[index]! : values));
      return combinationsOf(choices).map((at) => ({ fact: title, at, value }));
    }),
  );
  return { axes, observations };
}

function parseSection(text: string): { title: string; lines: { value: string; columns: string[][] }[] } {
  const [heading = '', ...rest] = text.split('\n');
  const lines = rest.map((line) => {
    const [value = '', columns = ''] = line.split(' <- ');
    return { value, columns: columns.split(' | ').map((column) => column.split(', ')) };
  });
  return { title: heading.slice('# '.length), lines };
}

export function combinationsOf([first, ...others]: readonly (readonly string[])[]): string[][] {
  if (first === undefined) return [[]];

  const tails = combinationsOf(others);
  return first.flatMap((value) => tails.map((tail) => [value, ...tail]));
}
