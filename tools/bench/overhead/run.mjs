// Measures what @WithLock() on a route costs beyond its lock. `npm run bench:overhead -- --help` lists the options.
import { once } from 'node:events';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { digits, table } from '../../../test/support/markdown.mjs';
import { readOptions } from '../../../test/support/options.mjs';
import { prepare, startServer } from '../prepare.mjs';
import { playInTurns, spreadOf } from '../statistics.mjs';
import { Worker } from '../worker-process.mjs';

const { rounds, ...options } = readOptions({
  rounds: { takes: 'NUMBER', default: 100, help: 'the table shows the median of the differences of all rounds' },
  'no-build': { help: 'uses the package as it was built last' },
});
prepare({ build: !options['no-build'], needsRivals: false });

/** Callers at once, each with its own key. */
const CALLERS = 64;
/** Rounds are short, because the speed of a machine changes within seconds. */
const CALLS = 5;
const CALLS_TO_WARM_UP = 150;
const WAYS = { withLock: '`withLock()` in the handler', 'withLock-and-interceptor': 'the same, beside an interceptor' };

const redis = await startServer();
const app = new Worker('overhead/app.mjs', redis.url);
try {
  await app.ready;
  const url = await app.ask('url');

  /** Resolves with the CPU time of the app for one request, in µs. */
  const measure = async (way, calls = CALLS) => {
    const before = await app.ask('cpu');
    const caller = async (_, id) => {
      for (let call = 0; call < calls; call += 1) {
        // `fetch()` would take more time than the app.
        const [response] = await once(get(`${url}/${way}/${id}`), 'response');
        if ((await text(response)) !== String(id)) throw new Error(`${way} answers ${response.statusCode}`);
      }
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
    return ((await app.ask('cpu')) - before) / (CALLERS * calls);
  };

  const ways = [...Object.keys(WAYS), 'decorator'];
  for (const way of ways) await measure(way, CALLS_TO_WARM_UP);
  const { decorator, ...others } = await playInTurns(ways, rounds, measure);
  const rows = Object.entries(others).map(([way, figures]) => {
    // Compares only figures of the same round, because the speed of the machine changes.
    const { median, low, high } = spreadOf(decorator.map((us, round) => us - figures[round]));
    return [WAYS[way], ...[spreadOf(figures).median, median, low, high].map(digits)];
  });
  console.log(table('lrrrr', ['µs of CPU', 'for a request', '`@WithLock()` adds', 'middle half from', 'to'], rows));
} finally {
  app.kill();
  await redis.stop();
}
