/** A test that fails if a line of the page is false: its file below `test`, and a part of its title. */
type Proof = readonly [file: string, title: string];

/** `line`: the beginning of a paragraph, list item or table row of docs/guarantees.md, without Markdown's marks. */
interface Guarantee {
  readonly line: string;
  readonly proofs: readonly [Proof, ...Proof[]];
}

const GUARANTEES_SPEC = 'app/service/guarantees.long.spec.ts';
const LONG_WAITS = 'app/service/liveness/long-waits.long.spec.ts';
const FREE_LOCKS = 'app/service/liveness/free-locks.long.spec.ts';
const FORMER_MASTER = 'app/service/sentinel/former-master.long.spec.ts';
const LOSS = 'chaos/faults/loss-notification.long.spec.ts';
const SEVERAL_KEYS = 'unit/engine/multi-key-acquirer.spec.ts';
const SIMULATION: Proof = ['chaos/simulation/simulation.spec.ts', 'every invariant holds in'];
const JOBS = 'app/jobs/support/describe-jobs.ts';
const DEPLOYS = 'app/jobs/jobs-through-deploys.spec.ts';
const JOB_MODEL: Proof = ['chaos/simulation/jobs/jobs.spec.ts', 'jobs keep every promise in'];
const TOKENS: Proof = ['stores/lock-store.ts', 'returns greater fencing tokens each time'];
const KILLED_HOLDER: Proof = [LONG_WAITS, 'gets the lock when the lease of a killed holder ends'];
const LONG_SLEEP: Proof = [LONG_WAITS, 'within 25 s after DEL or a lost wake-up with a wait of 60,001 ms'];
const PERMITS: Proof = [GUARANTEES_SPEC, 'has no more holders than permits'];
const WRITER_FIRST: Proof = [GUARANTEES_SPEC, 'goes to a waiting writer before later readers, and the tokens grow'];

/** Which tests prove which line of docs/guarantees.md. `guarantees-page.spec.ts` keeps this map complete. */
export const GUARANTEES: readonly Guarantee[] = [
  { line: 'A lock is a lease', proofs: [[GUARANTEES_SPEC, 'is a key that expires after 30 s by default']] },
  {
    line: 'The holder is the caller that has the lock',
    proofs: [['unit/engine/lease/lease.spec.ts', 'is renewed at each third of its ttl'], KILLED_HOLDER],
  },
  {
    line: 'There is one holder at a time',
    proofs: [
      ['app/service/exclusion.spec.ts', 'callers in two processes never overlap'],
      ['unit/engine/queue/grants.spec.ts', 'is held without another acquire, under the token of the message'],
      SIMULATION,
    ],
  },
  {
    line: 'Each holder gets a fencing token',
    proofs: [['app/service/exclusion.spec.ts', 'under tokens that increase'], TOKENS],
  },
  {
    line: 'The work takes long',
    proofs: [['chaos/faults/lost-replies.long.spec.ts', 'a holder keeps its key for six ttls']],
  },
  {
    line: 'The Sentinels name a new master',
    proofs: [
      [FORMER_MASTER, 'a second after a failover that was never announced'],
      [FORMER_MASTER, 'after a pause during its first dial'],
      [FORMER_MASTER, 'waits for the slowest Sentinel'],
    ],
  },
  {
    line: 'Redis loses the key',
    proofs: [
      [GUARANTEES_SPEC, 'is reported as lost when its process is connected again'],
      [LOSS, 'notifies its holder of a loss once, within a third of the ttl'],
    ],
  },
  {
    line: 'A process is paused for longer than its lease',
    proofs: [[LOSS, 'notifies its holder before any other code runs']],
  },
  {
    line: 'The clock of the Redis server jumps forward',
    proofs: [[GUARANTEES_SPEC, 'has a second holder if its lease ends early on the server'], SIMULATION],
  },
  { line: 'The clock of the Redis server is set back', proofs: [SIMULATION] },
  {
    line: 'A wake-up is lost',
    proofs: [
      [LONG_WAITS, 'within 2 s after DEL or a lost wake-up with a wait of 60,000 ms'],
      LONG_SLEEP,
      [FREE_LOCKS, 'goes to the next process within two seconds if the first one is frozen, or killed'],
      [FREE_LOCKS, 'is taken within two seconds by a process whose subscriber connection is half-open'],
      SIMULATION,
    ],
  },
  {
    line: 'Many processes want one lock',
    proofs: [
      [GUARANTEES_SPEC, 'goes to the processes in the order in which they came'],
      [GUARANTEES_SPEC, 'goes to the callers of a process in the order in which they came'],
      ['unit/engine/queue/quanta.spec.ts', 'queue behind another process that waits'],
    ],
  },
  {
    line: 'Several callers try a free lock once',
    proofs: [
      [GUARANTEES_SPEC, 'goes to exactly one of the callers that try once at the same moment'],
      ['app/service/quorum/ties.long.spec.ts', 'have exactly one winner among twenty'],
    ],
  },
  {
    line: 'A caller wants several keys',
    proofs: [
      [SEVERAL_KEYS, 'holds none of them if one stays taken'],
      [SEVERAL_KEYS, 'holds no key while it waits for another one'],
      [SEVERAL_KEYS, 'a failed attempt keeps nobody from a free key'],
      ['app/service/sets-of-keys.long.spec.ts', 'does not starve beside crowds of other processes'],
      ['app/service/sets-of-keys.long.spec.ts', 'in a different slot of a Cluster'],
    ],
  },
  { line: 'If all callers of a process that wait for a key', proofs: [LONG_SLEEP] },
  {
    line: 'A release or forceRelease() still wakes the process',
    proofs: [[LONG_WAITS, 'is woken at once by a release and by forceRelease()'], KILLED_HOLDER],
  },
  { line: 'Without a wake-up, the process finds the free lock', proofs: [LONG_SLEEP, SIMULATION] },
  {
    line: 'One caller with a wait of 60 s or less',
    proofs: [[LONG_WAITS, 'as soon as one of its callers has a wait of 60,000 ms']],
  },
  { line: 'With the options permits and shared', proofs: [PERMITS, SIMULATION] },
  {
    line: 'Never more than permits callers hold the lock',
    proofs: [PERMITS, [GUARANTEES_SPEC, 'has the smallest number of permits among its current holders']],
  },
  { line: 'A writer holds the lock alone', proofs: [[GUARANTEES_SPEC, 'has one writer or any number of readers']] },
  { line: 'The first process in the queue goes next', proofs: [WRITER_FIRST] },
  {
    line: 'A free permit goes to a waiting caller within 2 s',
    proofs: [
      [GUARANTEES_SPEC, 'gives a free permit to the next process within 2 s if the first one is frozen'],
      ['chaos/simulation/queue-in-redis.spec.ts', 'keeps readers out for a second on a Cluster'],
      SIMULATION,
    ],
  },
  {
    line: 'If Redis loses its data',
    proofs: [[GUARANTEES_SPEC, 'has up to permits new holders after a loss of data']],
  },
  { line: 'The fencing token only grows between holders that exclude each other', proofs: [WRITER_FIRST] },
  {
    line: 'A lock with several holders has exactly one key',
    proofs: [
      ['app/nest/sharing-options.spec.ts', 'a shared lock is refused with'],
      [GUARANTEES_SPEC, 'keeps other programs out until its last reader has left'],
      ['app/service/inspect-shared-locks.spec.ts', 'show one holder for all readers of a process'],
      ['app/service/inspect-shared-locks.spec.ts', 'show all holders with their metadata'],
    ],
  },
  {
    line: 'These guarantees apply to @OnOneReplica(), addJob() and runOnce()',
    proofs: [['chaos/simulation/jobs/jobs.spec.ts', 'only excuse what a sentence of the manual allows']],
  },
  {
    line: 'A tick begins once',
    proofs: [JOB_MODEL, [JOBS, 'runs each tick once on replicas that fire at the same moment']],
  },
  {
    line: 'Runs do not overlap',
    proofs: [JOB_MODEL, [JOBS, 'makes later ticks drop'], [JOBS, 'keeps a call by hand out']],
  },
  {
    line: 'A tick does not begin later than minHold and catchUp allow',
    proofs: [JOB_MODEL, [JOBS, 'is late after minHold'], [JOBS, 'a replica with a faster clock has overtaken it']],
  },
  {
    line: 'A tick that does not run is reported once',
    proofs: [JOB_MODEL, [JOBS, 'the tick is reported once without catchUp']],
  },
  {
    line: 'An interrupted run is reported once',
    proofs: [JOB_MODEL, [JOBS, 'is reported once if its replica shuts down']],
  },
  { line: 'With catchUp, the latest tick runs', proofs: [JOB_MODEL, [JOBS, 'is followed by the latest tick only']] },
  {
    line: "With 'repeat', an interrupted tick begins again",
    proofs: [
      JOB_MODEL,
      [JOBS, 'after each shutdown that cuts it off'],
      [DEPLOYS, 'is not repeated after a forced release'],
    ],
  },
  {
    line: 'Under @Interval(), ticks are at least minHold apart',
    proofs: [JOB_MODEL, [JOBS, 'leaves at least 90 % of its period'], [DEPLOYS, 'follows a shorter period at once']],
  },
  {
    line: 'lastRun() returns the latest run',
    proofs: [JOB_MODEL, ['app/jobs/record-in-redis.spec.ts', 'a run whose process has died is interrupted']],
  },
  {
    line: 'A process can be paused for longer than its lease',
    proofs: [['manual/recipes/recipes-with-postgresql.long.spec.ts', 'refuses the late write, as the recipe says']],
  },
  {
    line: 'The token also grows after an expiry',
    proofs: [TOKENS, [GUARANTEES_SPEC, 'has a greater fencing token after a loss of all data'], SIMULATION],
  },
];
