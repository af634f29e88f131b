import { setTimeout as sleep } from 'node:timers/promises';
import { withKind } from '../../../api/errors/failure-kind.js';
import { IF_LOCKS_MOVE } from '../../../api/errors/remedies.js';
import { wholeTarget } from '../cluster/discovery.js';
import { TUNNEL_ADVICE } from '../cluster/masters.js';
import { Probe } from '../probe.js';
import { EXIT, type Line, type Report } from '../report.js';
import { readFacts } from '../server-facts.js';
import { withoutPasswords, type Target } from '../target.js';
import { findServers, nameOf, type CheckedServer, type CheckedServers } from './checked-servers.js';
import { explainFailure, FORMER_MASTER, REPLICA } from './explain-failure.js';
import { ok, problem, warning, type Finding } from './finding.js';
import { checkLocking, checkScripts, checkWakeUps } from './lock-checks.js';
import { checkQuarantine, readMember, UNKNOWN_MEMBER } from './quarantine-checks.js';
import * as server from './server-checks.js';

/** The time limit for the whole `check` command. A check that still awaits a reply by then is reported as failed. */
const TIME_LIMIT_MS = 9_000;

/**
 * The finding for a URL that points to one Cluster node. It is only a warning, because the app may well list the same
 * URL among the nodes of its Cluster.
 */
const PART_OF_CLUSTER = warning(
  'role',
  'The URL points to a Cluster node that does not serve all locks. If your app uses it as a single server, locks fail.',
  `Connect your app with { cluster: [...] }, and pass --cluster here. ${TUNNEL_ADVICE}`,
);

/** The checks of one server. They run one after the other, and stop at a problem that would make the rest fail too. */
class ServerCheck {
  readonly findings: Finding[] = [];
  /** Only read for a quorum. */
  member = UNKNOWN_MEMBER;
  /** Values that differ between independent servers. Only read for a quorum. */
  identities: readonly string[] = [];
  #step: Finding['check'] = 'connection';

  constructor(
    readonly checked: CheckedServer,
    private readonly target: Target,
  ) {}

  /** Never rejects. */
  async run(timeUp: Promise<never>): Promise<Finding[]> {
    const findings = await Promise.race([this.#runSteps(new Probe(this.checked)), timeUp]).then(
      () => this.findings,
      (error: unknown) => [...this.findings, explainFailure(this.#step, error)],
    );

    const { isOfCluster = false, clients } = this.checked;
    const wasDiscovered = isOfCluster || clients.sentinelReports !== undefined;
    return findings.map((finding) => (finding === REPLICA && wasDiscovered ? FORMER_MASTER : finding));
  }

  async #runSteps(probe: Probe): Promise<void> {
    const { findings } = this;
    const isOfQuorum = this.target.endpoint.kind === 'quorum';

    // 1. Find out what is behind the address.
    await server.ping(probe);
    findings.push(ok('connection', 'The server responds and accepts the login.'));
    const facts = await readFacts(probe);
    const role = server.checkRole(facts, { isOfQuorum });
    findings.push(role);
    if (role.level === 'problem') return;
    findings.push(...server.checkSentinels(probe));

    this.#step = 'round trip';
    const roundTrip = await server.checkRoundTrip(probe);
    findings.push(server.checkVersion(facts), roundTrip);

    // 2. Try what locks need. If a permission is missing, the trial lock is skipped: it might leave its keys behind.
    this.#step = 'scripts';
    const scripts = await checkScripts(probe);
    findings.push(...scripts);
    if (scripts.every(({ level }) => level === 'ok')) {
      this.#step = 'locking';
      findings.push(await checkLocking(probe).catch((failure: unknown) => explainFailure('locking', failure)));
      this.#step = 'wake-ups';
      findings.push(await checkWakeUps(probe));
      this.#step = 'restarts';
      if (!isOfQuorum) findings.push(await server.checkRestarts(probe));
    }

    // 3. Send the commands at which some proxies close the connection.
    this.#step = 'eviction';
    findings.push(await server.checkEviction(probe));
    this.#step = 'listing';
    findings.push(await server.checkListing(probe));
    if (isOfQuorum) {
      this.member = await readMember(probe);
      this.identities = [this.member.nodeId, await server.readRunId(probe)].flatMap((id) => id ?? []);
    }

    // A server that has stopped replying must not pass as one that only refuses the optional commands.
    this.#step = 'connection';
    await server.ping(probe);
  }
}

interface ServerFindings {
  readonly name: string;
  readonly findings: readonly Finding[];
}

/** The command `check`. */
export async function check(target: Target): Promise<Report> {
  const results = (await checkServers(target)).map(({ name, findings }) => ({
    name,
    findings: findings.map((finding) => ({ ...finding, message: withoutPasswords(finding.message, target) })),
  }));

  const findings = results.flatMap(({ name, findings }) => findings.map((finding) => ({ server: name, ...finding })));
  const count = (wanted: Finding['level']): number => findings.filter(({ level }) => level === wanted).length;
  const isOk = count('problem') === 0;
  const verdict = isOk ? 'Locks work here.' : 'Fix the problems, then check again.';

  return {
    exitCode: isOk ? EXIT.ok : EXIT.problem,
    json: { ok: isOk, findings },
    lines: [...results.flatMap(linesOf), `Problems: ${count('problem')}. Warnings: ${count('warning')}. ${verdict}`],
  };
}

async function checkServers(target: Target): Promise<ServerFindings[]> {
  const timeUp = sleep(TIME_LIMIT_MS).then(() => {
    throw new Error(`the server replies too slowly to be checked within ${TIME_LIMIT_MS / 1_000} s`);
  });

  let found: CheckedServers;
  let whole = target;
  try {
    whole = await Promise.race([wholeTarget(target), timeUp]);
    found = await Promise.race([findServers(whole), timeUp]);
  } catch (error) {
    const { endpoint } = whole;
    const name = endpoint.kind === 'server' ? nameOf(endpoint) : endpoint.kind;
    return [{ name, findings: [explainFailure('connection', error)] }];
  }

  const { servers, gap } = found;
  const checks = servers.map((each) => new ServerCheck(each, target));
  const findings = await Promise.all(checks.map((each) => each.run(timeUp)));
  const members = checks.map(({ member }) => member);
  const ofServers = checks.map((each, index) => ({
    name: each.checked.name,
    findings: [
      ...(findings[index] ?? []),
      ...findTwin(each, checks.slice(0, index)),
      ...checkQuarantine(each.member, members),
    ],
  }));

  const ofCluster = gap === undefined ? [] : [explainFailure('role', withKind('slots', new Error(gap)))];
  const named = target.endpoint.kind === 'server' ? nameOf(target.endpoint) : undefined;
  if (whole !== target && servers.some(({ name }) => name !== named)) ofCluster.push(PART_OF_CLUSTER);
  return ofCluster.length === 0 ? ofServers : [...ofServers, { name: 'cluster', findings: ofCluster }];
}

/** Two addresses of a quorum may lead to one server, which would count twice towards the majority. */
function findTwin({ identities }: ServerCheck, others: readonly ServerCheck[]): Finding[] {
  const twin = others.find((other) => other.identities.some((id) => identities.includes(id)));
  if (twin === undefined) return [];

  const message = `This is the same server as ${twin.checked.name}, or it has a copy of that server's data.`;
  return [problem('role', message, `Use independent servers for a quorum. ${IF_LOCKS_MOVE}.`)];
}

function linesOf({ name, findings }: ServerFindings): Line[] {
  const rows = findings.flatMap(({ level, check, message, remedy }): Line[] => [
    [`  ${level}`, check, message],
    ...(remedy === null ? [] : [['', '', `What to do: ${remedy}`]]),
  ]);
  return [name, ...rows, ''];
}
