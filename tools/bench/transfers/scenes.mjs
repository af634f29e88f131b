export const REPLICAS = 3;

/** The heading of each contestant's column. */
export const CONTESTANTS = {
  ours: 'nestjs-redis-lock',
  advisory: '`pg_advisory_xact_lock`',
  forUpdate: '`SELECT … FOR UPDATE`',
};

/** The rows of the table. `seconds` is the length of one contestant's turn. A deadlock takes a second, so those turns are long. */
export const SCENES = [
  { isSorted: false, poolSize: 4, rounds: 7, seconds: 6 },
  { isSorted: false, poolSize: 40, rounds: 3, seconds: 15 },
  { isSorted: true, poolSize: 4, rounds: 4, seconds: 2 },
  { isSorted: true, poolSize: 40, rounds: 4, seconds: 2 },
];
