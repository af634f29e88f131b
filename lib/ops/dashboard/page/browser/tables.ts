// What the tables of locks and jobs have in common.
import { make, type Content } from './elements.js';

type TableId = 'locks' | 'jobs';

/** `describe` returns the lines of a cell. */
export type Column<Row extends unknown[]> = readonly [
  name: string,
  className: string,
  describe: (...row: Row) => Content[],
];

export interface Table {
  readonly id: TableId;
  /** The name of the first column, which has the headers of the rows. */
  readonly first: string;
  readonly columns: readonly Column<never>[];
  readonly hasActions: boolean;
  /** Whether the last poll has failed to update the rows. */
  readonly isOld: boolean;
}

export type ActionName = 'release' | 'run' | 'runAgain' | 'pause' | 'resume';

/** As in style.css. On such a screen, each row is a card. */
export const NARROW = matchMedia('(max-width: 860px)');

/** The ids of the tables in which the operator has asked for all rows. */
export const unfolded = new Set<string>();

export const showsTicks = (): boolean => document.querySelector<HTMLInputElement>('#ticks')?.checked ?? false;

/** A table first shows only a few rows, to keep the table below it close. The server sends the urgent rows first. */
const foldedLength = (id: TableId): number => (NARROW.matches ? { jobs: 2, locks: 3 }[id] : 12);

export const shownOf = <Row>(id: TableId, rows: readonly Row[]): readonly Row[] =>
  unfolded.has(id) ? rows : rows.slice(0, foldedLength(id));

export function makeFoldButton(id: TableId, rows: readonly unknown[]): Element[] {
  const others = rows.length - foldedLength(id);
  if (others <= 0) return [];

  const attributes = { type: 'button', 'data-fold': id, 'aria-controls': id, 'aria-expanded': unfolded.has(id) };
  return [make('button.fold', attributes, unfolded.has(id) ? 'Show fewer' : `Show ${others} more`)];
}

/**
 * A blocked button only has `aria-disabled`. With `disabled`, it would lose the focus when a poll blocks it.
 *
 * @param blocker - why the action is not possible now, or `undefined`.
 */
export function makeButton(action: ActionName, text: string, label: string, blocker: string | undefined): Element {
  const attributes = { type: 'button', 'data-key': action, 'data-action': action, 'aria-label': label };
  return make('button', { ...attributes, ...(blocker && { 'aria-disabled': true, title: blocker }) }, `${text}…`);
}

export const OUT_OF_DATE = 'This list is out of date.';

export const NO_LEFTOVER = 'The last update had no such row.';

export const makeCells = <Row extends unknown[]>(columns: readonly Column<Row>[], ...row: Row): Element[] =>
  columns.map(([name, type, describe]) => make(`td.${type}`, { 'data-column': name }, ...describe(...row)));

export function makeTable({ id, first, columns, hasActions, isOld }: Table, rows: readonly Element[]): Element {
  const head = [[first, 'first'] as const, ...columns].map(([name, type]) =>
    make(`th.${type}`, { scope: 'col' }, name),
  );
  if (hasActions) head.push(make('th.act', { scope: 'col' }, make('span.unseen', 'Actions')));
  return make(
    isOld ? 'table.old' : 'table',
    { id, 'aria-labelledby': `${id}-title` },
    make('thead', make('tr', ...head)),
    make('tbody', ...rows),
  );
}
