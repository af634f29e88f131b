import { table } from '../../test/support/markdown.mjs';
import { CONTESTANTS } from './contestants/index.mjs';
import { FIGURES, SCENES } from './scenes.mjs';

/** A third digit would not repeat in the next run. */
export const twoDigits = (value) => value.toLocaleString('en-US', { maximumSignificantDigits: 2 });

/** The median, and the range if that shows in two digits. */
export function describeSpread({ median, low, high }) {
  const [typical, from, to] = [median, low, high].map(twoDigits);
  return from === to ? typical : `${typical} (${from}–${to})`;
}

/** The tables for docs/benchmarks.md. */
export function toMarkdown({ about: { redis, node, cores, rounds, roundTripMs }, scenes }) {
  const rowsOf = ([name, { ours, atDefaults, tuned }]) =>
    Object.keys(ours.figures).map((figure, index) => {
      const compared = hasWaiters(name) ? tuned : atDefaults;
      return [
        index === 0 ? SCENES[name].title : '',
        FIGURES[figure].title,
        describeSpread(ours.figures[figure]),
        ...[atDefaults, tuned].map((column) => describeRival(column.figures[figure])),
        describeSpread(compared.figures[figure].ratio),
      ];
    });
  const tableOf = (withWaiters, headings) => {
    const chosen = Object.entries(scenes).filter(
      ([name]) => !SCENES[name].isOursOnly && hasWaiters(name) === withWaiters,
    );
    return table('llrrrr', ['Scenario', 'Figure', CONTESTANTS.ours.title, ...headings], chosen.flatMap(rowsOf));
  };
  const ownRows = Object.entries(scenes)
    .filter(([name]) => SCENES[name].isOursOnly)
    .flatMap(([name, { ours }]) =>
      Object.entries(ours.figures).map(([figure, spread], index) => [
        index === 0 ? SCENES[name].title : '',
        FIGURES[figure].title,
        describeSpread(spread),
      ]),
    );

  return `### A free key

${tableOf(false, ['Best other library', CONTESTANTS['by-hand'].title, 'Ours ÷ other library'])}

### A contended key

${tableOf(true, ['Best other library, at its default', 'Best other library, tuned', 'Ours ÷ tuned'])}

### An outage

${table('llr', ['Scenario', 'Figure', CONTESTANTS.ours.title], ownRows)}

Redis ${redis} with a round trip of ${twoDigits(roundTripMs)} ms, Node ${node}, ${cores} cores. Each figure is the median of ${rounds} rounds in which the libraries take turns. The range is that of the middle half of the rounds.`;
}

function describeRival({ contestant, ...spread }) {
  return describeSpread(spread) + (contestant === 'by-hand' ? '' : `, ${CONTESTANTS[contestant].title}`);
}

function hasWaiters(name) {
  return SCENES[name].tunedPoll !== undefined;
}
