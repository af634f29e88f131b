#!/usr/bin/env node
// The command `nestjs-redis-lock`. Nothing that it imports may load NestJS.
import '../../util/assert-node.js';
import { readFileSync } from 'node:fs';
import { MAX_TIMER_MS } from '../../api/constants.js';
import { fullMessageOf } from '../../api/errors/full-message.js';
import { LockKeyError } from '../../api/errors/lock-key.error.js';
import { SERVERNAME_ADVICE } from '../../api/errors/remedies.js';
import { withBackendError } from '../../locks/engine/store/deadline.js';
import { CLUSTER_ADVICE } from '../../locks/stores/connection/redis-failure.js';
import { hintAtUrl, parseArguments, type Invocation } from './arguments.js';
import { check } from './check/check.js';
import { followingRedirection, wholeTarget } from './cluster/discovery.js';
import { requireAllMasters } from './cluster/masters.js';
import { readEnvironment } from './environment.js';
import { HELP } from './help.js';
import { forgetJob, listJobs } from './list-jobs.js';
import { inspectLock, listLocks } from './list-locks.js';
import { OperatorStore } from './operator-store.js';
import { releaseLock } from './release-lock.js';
import { EXIT, UsageError, type Report } from './report.js';
import { readTarget, withoutPasswords, type Target } from './target.js';
import { toJson, toText } from './terminal-text.js';

/** Errors of the stores advise options of the module. The command has flags for the same things. */
const FLAG_ADVICE: readonly (readonly [string, string])[] = [
  [SERVERNAME_ADVICE, "connect to the host name in the server's certificate, or pass that name as --sni"],
  [CLUSTER_ADVICE, 'pass --cluster'],
];

async function run(args: readonly string[]): Promise<Report> {
  let target: Target | undefined;
  try {
    const invocation = parseArguments(args);
    if (invocation === 'help') return { exitCode: EXIT.ok, json: { help: HELP }, lines: HELP };
    if (invocation === 'version') return version();

    // These come first, because `release` may ask a question, and because they may explain an error.
    const { variables, notes } = readEnvironment(invocation.flags, process.env);
    await write(process.stderr, toText([...notes, ...hintAtUrl(invocation)]));

    target = readTarget(invocation.flags, variables);
    if (notes.length > 0) await write(process.stderr, toText([`Connecting to ${target.addresses.join(', ')}.`]));

    return await execute(invocation, target);
  } catch (error) {
    const isUsage = error instanceof UsageError || error instanceof LockKeyError;
    const text = Error.isError(error) ? fullMessageOf(error) : String(error);
    const withFlags = FLAG_ADVICE.reduce((rest, [advice, flag]) => rest.replaceAll(advice, flag), text);
    const message = withoutPasswords(withFlags, target);
    return { exitCode: isUsage ? EXIT.usage : EXIT.failed, json: { error: message }, lines: [], notes: [message] };
  }
}

async function execute({ command, ...rest }: Invocation, named: Target): Promise<Report> {
  if (command === 'check') return check(named);

  // A node redirects a command for a key that it lacks. But it replies to a scan with its own keys, as if it had all.
  const scans = command === 'list' || (command === 'jobs' && rest.key === '');
  const action = command === 'list' ? 'list locks' : 'list jobs';
  const first = scans ? await withBackendError(wholeTarget(named, rest.key), action) : named;

  return followingRedirection(first, async (target) => {
    const { endpoint, keyPrefix } = target;
    if (scans && endpoint.kind === 'cluster') {
      await withBackendError(requireAllMasters(endpoint, keyPrefix + rest.key), action);
    }
    return executeOn(new OperatorStore(target), command, rest);
  });
}

function executeOn(
  store: OperatorStore,
  command: Exclude<Invocation['command'], 'check'>,
  { key, limit, flags }: Omit<Invocation, 'command'>,
): Promise<Report> {
  switch (command) {
    case 'list':
      // Programs rely on the JSON to have all keys.
      return listLocks(store, { prefix: key, limit }, { showsTicks: flags.ticks === true || flags.json === true });
    case 'jobs':
      return listJobs(store, { name: key, limit, failsOnTrouble: flags['exit-code'] === true });
    case 'forget':
      return forgetJob(store, key);
    case 'inspect':
      return inspectLock(store, key);
    case 'release':
      return releaseLock(store, key, { isConfirmed: flags.yes === true });
  }
}

function version(): Report {
  // This file is two folders below package.json, both as source and when it is built.
  // The path starts at dist/esm/cli.js, where the build puts this code.
  const manifest = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  const { version } = JSON.parse(manifest) as { readonly version: string };
  return { exitCode: EXIT.ok, json: { version }, lines: [version] };
}

/** Resolves when the system has the text, or with the error that prevented that. */
function write(stream: NodeJS.WriteStream, text: string): Promise<NodeJS.ErrnoException | null | undefined> {
  return new Promise((resolve) => (text === '' ? resolve(undefined) : stream.write(text, resolve)));
}

async function main(args: readonly string[]): Promise<number> {
  // With `--json`, even an error in the arguments is printed as JSON. So the flag is found without parsing them.
  const flags = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  const { exitCode, json, lines, notes = [] } = await run(args);

  const error = await write(process.stdout, flags.includes('--json') ? toJson(json) : toText(lines));
  await write(process.stderr, toText(notes));

  // A reader such as `head` closes the pipe when it has enough.
  if (!error || error.code === 'EPIPE') return exitCode;
  await write(process.stderr, toText([`Could not write the output: ${error.message}.`]));
  return EXIT.failed;
}

// `write()` gets these errors too. Without a listener, they would end the process.
process.stdout.on('error', () => undefined);
process.stderr.on('error', () => undefined);

// Some connections of the stores do not keep a process alive, so without this timer it could end before a reply.
setInterval(() => undefined, MAX_TIMER_MS);

// No lock is held by now. Closing the connections one by one would wait for servers that hang.
void main(process.argv.slice(2)).then((exitCode) => process.exit(exitCode));
