// Checks that run the module's scripts on a random key.
import { setTimeout as sleep } from 'node:timers/promises';
import { BEFORE_PREFIX_CHANGES } from '../../../api/errors/remedies.js';
import { ValueGenerator } from '../../../locks/engine/lease/value-generator.js';
import { isAclRefusal } from '../../../locks/stores/connection/acl-refusal.js';
import { Connection } from '../../../locks/stores/connection/connection.js';
import { runCommand } from '../../../locks/stores/connection/script-command.js';
import {
  broadcastChannelOf,
  channelPrefixOf,
  createInbox,
  toWakeUpFailure,
} from '../../../locks/stores/redis/channels.js';
import { ACQUIRE, encodeAcquire } from '../../../locks/stores/scripts/acquire.script.js';
import { CHECK_ACL } from '../../../locks/stores/scripts/check-acl.script.js';
import { defineScript } from '../../../locks/stores/scripts/define-script.js';
import { PING_CHANNEL } from '../../../locks/stores/scripts/ping-channel.script.js';
import { encodeRelease, RELEASE } from '../../../locks/stores/scripts/release.script.js';
import { encodeRenew, RENEW } from '../../../locks/stores/scripts/renew.script.js';
import { OPERATOR_TIMEOUT_MS } from '../operator-store.js';
import { isRejection, type Probe } from '../probe.js';
import { explainFailure, reasonOf, remedyForState } from './explain-failure.js';
import { ok, problem, warning, type Finding } from './finding.js';
import { ping } from './server-checks.js';

const TRIAL_TTL_MS = 10_000;

/**
 * `CHECK_ACL`, but it goes on after an error, so that one run finds all missing permissions. It creates no key unless
 * it can delete it. Replies `{ command, error }` for each command that failed.
 */
const CHECK_ALL_PERMISSIONS = defineScript('try-all-rights', {
  skipsMasterCheck: false,
  lua: /* lua */ `
local errors, failed = {}, {}
local function try(name, ...)
  local creates = name == 'SET' or name == 'ZADD' or name == 'HSET'
  if failed[name] or creates and failed.DEL then return end
  local reply = redis.pcall(name, ...)
  if type(reply) == 'table' and reply.err then
    failed[name] = true
    errors[#errors + 1] = { name, reply.err }
  end
end
${CHECK_ACL.lua.replaceAll('redis.call(', 'try(')}
return errors`,
});

type FailedCommand = readonly [name: string, error: string];

/** Whether scripts run, and whether the user may run each command in them. */
export async function checkScripts(probe: Probe): Promise<Finding[]> {
  // Redis checks the user's key patterns against all keys that are passed, and the two keys need different patterns.
  const keys = probe.keys('offers', 'key');
  let failed: readonly FailedCommand[];
  try {
    // The first run uses EVAL, and the second EVALSHA.
    await probe.run(CHECK_ALL_PERMISSIONS, keys);
    failed = (await probe.run(CHECK_ALL_PERMISSIONS, keys)) as FailedCommand[];
  } catch (failure) {
    return [explainRefusedScript(probe, failure)];
  }

  const isForbidden = ([, error]: FailedCommand): boolean => isAclRefusal(error.split(' ')[0] ?? '', error);
  return [explainCommands(failed.filter((each) => !isForbidden(each))), explainPermissions(failed.filter(isForbidden))];
}

function explainRefusedScript({ server }: Probe, failure: unknown): Finding {
  const reason = reasonOf(failure);
  if (reason.includes('NOPERM')) {
    const { clientPrefix, prefix } = server.space;
    const rules = `+eval +evalsha ~${clientPrefix}${prefix}* ~${clientPrefix}{*}${prefix}*`;
    const remedy = `Check --prefix, and grant ${rules} to the user.`;
    return problem('permissions', `The user may not run the scripts: ${reason.split(';')[0] ?? ''}.`, remedy);
  }

  const isUnsupported = isRejection(failure) && /unknown|unsupported|not allowed|disabled/iu.test(reason);
  if (!isUnsupported || remedyForState(failure) !== undefined) return explainFailure('scripts', failure);
  const remedy = 'Enable EVAL and EVALSHA, or use another server.';
  return problem('scripts', `The server does not run the Lua scripts that locks need: ${reason}.`, remedy);
}

/** @param failed - the commands that failed although the user may run them. */
function explainCommands(failed: readonly FailedCommand[]): Finding {
  const [first] = failed;
  if (first === undefined) return ok('scripts', 'The server runs Lua scripts.');

  const causedByState = failed.find(([, error]) => remedyForState(error) !== undefined);
  if (causedByState !== undefined) return explainFailure('scripts', new Error(causedByState[1]));

  const names = failed.map(([name]) => name).join(', ');
  const remedy = `Let scripts call ${names}, or use another server. Locks do not work without that.`;
  return problem('scripts', `Scripts may not call ${names}: ${reasonOf(first[1])}.`, remedy);
}

function explainPermissions(forbidden: readonly FailedCommand[]): Finding {
  if (forbidden.length === 0) return ok('permissions', 'The user has the ACL permissions that locks need.');

  const names = forbidden.map(([name]) => name);
  const remedy = `Grant ${names.map((name) => `+${name.toLowerCase()}`).join(' ')} to the user.`;
  return problem('permissions', `The user may not run ${names.join(', ')} (NOPERM), so every lock is refused.`, remedy);
}

/**
 * Acquires, renews and releases a lock, and deletes its fencing token. All four commands are sent at once, so the
 * server also cleans up if it replies too late, or if this process is killed while it waits.
 */
export async function checkLocking(probe: Probe): Promise<Finding> {
  const value = new ValueGenerator().next();
  const shortens = false;
  const keepFor = 0;

  const steps = [
    probe.runOnLock(ACQUIRE, encodeAcquire({ value, ttl: TRIAL_TTL_MS, tokens: 1 })),
    probe.runOnLock(RENEW, encodeRenew(value, TRIAL_TTL_MS, shortens)),
    probe.runOnLock(RELEASE, encodeRelease(value, keepFor)),
    probe.send((client) => client.del(...probe.keys('key', 'fence'))),
  ] as const;
  await Promise.allSettled(steps);

  const [{ status }, , release] = await Promise.all(steps);
  if (status === 'acquired' && release === 'released') {
    return ok('locking', 'A trial lock was acquired, renewed and released.');
  }
  const remedy = 'Make sure that the address points to one server, and that nothing else deletes its keys.';
  return problem('locking', 'The server did not keep a trial lock.', remedy);
}

/** Subscribes to the same kinds of channels as a process, and sends a wake-up from a script. */
export async function checkWakeUps(probe: Probe): Promise<Finding> {
  const { clients, space, key, isOfCluster = false } = probe.server;
  const channelPrefix = channelPrefixOf(space, isOfCluster ? undefined : clients.options.db);
  const channel = createInbox(channelPrefix, space, key);

  let onMessage = (): void => undefined;
  const arrival = new Promise<'arrived'>((resolve) => {
    onMessage = () => resolve('arrived');
  });
  const subscriber = new Connection({
    createClient: clients.createClient,
    isBackground: false,
    commandTimeout: OPERATOR_TIMEOUT_MS,
    handshake: (client) => client.subscribe(channel),
    onMessage,
  });

  let reason = 'a message did not reach its subscriber';
  try {
    await runCommand(subscriber, (client) => client.subscribe(channel));
    const receivers = await probe.run(PING_CHANNEL, probe.keys('offers'), [channel]);
    const hasArrived =
      Number(receivers) > 0 && (await Promise.race([arrival, sleep(OPERATOR_TIMEOUT_MS)])) === 'arrived';
    if (hasArrived) {
      // A process names both channels in one command. This comes last, so that no broadcast passes for the wake-up.
      await runCommand(subscriber, (client) => client.subscribe(channel, broadcastChannelOf(channelPrefix)));
      return ok('wake-ups', 'Wake-ups work.');
    }
  } catch (failure) {
    reason = reasonOf(toWakeUpFailure(failure)).split(';')[0] ?? '';
  }

  // A server that has stopped replying must not pass for a proxy without SUBSCRIBE.
  await ping(probe);

  const message = `Waiting callers have to poll, because wake-ups do not work: ${reason}.`;
  return warning('wake-ups', message, remedyForState(reason) ?? wakeUpRemedyFor(probe, reason));
}

function wakeUpRemedyFor({ server: { space } }: Probe, reason: string): string {
  if (reason.includes('NOPERM')) {
    return `Grant +subscribe +publish &${space.clientPrefix}${space.prefix}inbox:* to the user.`;
  }
  if (reason.includes('CROSSSLOT')) {
    return `Put a hash tag into the module's keyPrefix and into --prefix, such as '{lock}:'. ${BEFORE_PREFIX_CHANGES}.`;
  }
  return 'Connect to the server directly, or through a proxy that passes SUBSCRIBE and PUBLISH to one server.';
}
