import '../../typescript/register.js';
import { query } from './accounts.mjs';

const { startPostgres } = await import('../../../test/support/postgres.ts');
const { cleanUpSince } = await import('../../../test/support/clean-up.ts');

export async function startDatabase(maxConnections) {
  const stop = cleanUpSince();
  const url = await startPostgres(maxConnections);
  const { rows } = await query(url, `select split_part(current_setting('server_version'), ' ', 1) as version`);
  return { url, version: rows[0].version, stop };
}
