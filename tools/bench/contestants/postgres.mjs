import pg from 'pg';

/** A session holds the lock, so each caller needs a connection until it has released it. */
export function setup(_, onCommand) {
  const pool = new pg.Pool({ connectionString: process.env.POSTGRES_URL });
  return async (key) => {
    const session = await pool.connect();
    const ask = (name) => {
      onCommand();
      return session.query({ name, text: `SELECT ${name}(hashtextextended($1, 0))`, values: [key] });
    };
    await ask('pg_advisory_lock');
    return () => ask('pg_advisory_unlock').then(() => session.release());
  };
}
