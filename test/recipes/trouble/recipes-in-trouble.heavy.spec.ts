// Runs each recipe under load during Redis restarts and deploys. No work may be lost or repeated, unless the caller
// gets an error or the recipe's page allows it. The `unless…` checks of each recipe name those exceptions.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RECIPES } from '../../docs/readme-code.js';
import { cleanUpSince } from '../../support/clean-up.js';
import { startPostgres } from '../../support/postgres.js';
import { noServerErrors } from './checks.js';
import { goThrough, type Outcome } from './go-through.js';
import { PAGES_WITHOUT_ROW, ROWS } from './rows/all.js';
import { TROUBLES } from './troubles.js';

let postgresUrl: string;

beforeAll(async () => {
  postgresUrl = await startPostgres();
});

it('each recipe page has a row, or a reason to have none', () => {
  const pages = [...ROWS.map(({ page }) => page), ...Object.keys(PAGES_WITHOUT_ROW)];
  const recipes = pages.filter((page) => page.startsWith('recipes/')).map((page) => `docs/${page}`);
  expect(new Set(recipes)).toEqual(new Set(RECIPES));
});

describe.each(TROUBLES)('$name', (trouble) => {
  let outcome: Outcome;
  let stopServers: () => Promise<void>;

  beforeAll(async () => {
    stopServers = cleanUpSince();
    outcome = await goThrough(trouble, postgresUrl);
  });
  afterAll(() => stopServers());

  it.each(ROWS)('$name', async (row) => {
    const history = outcome.historyOf(row);
    const [start, recovery] = [outcome.journal.startOf('trouble'), outcome.journal.startOf('recovery')];
    const violations = await Promise.all([noServerErrors, ...row.checks].map(async (check) => check(history)));

    expect({
      wasUnderWay: history.runs.some((run) => run.isPaused && run.end > start),
      worksAfterwards: history.runs.some((run) => run.begin > recovery && run.outcome === 'done'),
      isIdle: (await row.isIdle?.(history)) ?? true,
      violations: violations.flat(),
    }).toEqual({ wasUnderWay: true, worksAfterwards: true, isIdle: true, violations: [] });
  });
});
