import { table } from '../../../test/support/markdown.mjs';
import { describeSpread } from '../table.mjs';
import { CONTESTANTS, REPLICAS } from './scenes.mjs';

const FIGURES = {
  commit: 'commits a second',
  deadlock: 'deadlock victims a second',
  timeout: 'timeouts a second',
};

/** The table for docs/benchmarks.md. A kind of failure only gets a row if it happened. */
export function toMarkdown({ about: { node, nest, redis, postgres, cores }, scenes }) {
  const names = Object.keys(CONTESTANTS);
  const rowsOf = ({ isSorted, poolSize, rounds, seconds, rates, ratio }) => {
    const scene = [isSorted ? 'Fixed' : 'Random', poolSize, `${rounds} × ${seconds} s`];
    const happened = (outcome) => names.some((name) => rates[name][outcome].high > 0);
    return Object.keys(FIGURES)
      .filter((outcome) => outcome === 'commit' || happened(outcome))
      .map((outcome) => [
        ...(outcome === 'commit' ? scene : ['', '', '']),
        FIGURES[outcome],
        ...names.map((name) => describeSpread(rates[name][outcome])),
        outcome === 'commit' ? describeSpread(ratio) : '',
      ]);
  };
  const headings = ['Key order', 'Pool', 'Rounds', 'Figure', ...Object.values(CONTESTANTS), 'Ours ÷ advisory'];

  return `${table('lrllrrrr', headings, scenes.flatMap(rowsOf))}

The figures are for all ${REPLICAS} replicas together. NestJS ${nest}, Node ${node}, Redis ${redis} and PostgreSQL ${postgres} on loopback, ${cores} cores. Each figure is the median of the rounds, in which the contestants take turns. The range is that of the middle half of the rounds.`;
}
