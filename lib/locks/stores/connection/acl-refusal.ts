/**
 * Matches an ACL denial inside a script, which lacks the code NOPERM. Redis 6.2 and 7.0 use the first wording, and do
 * not name the denied command. Later versions use the second wording, and name the command.
 */
const IN_SCRIPT = /\buser executing the script can't (?:run|access|publish)\b|\bACL failure in script\b/iu;

const COMMAND = /\bto run the '([^']+)'/iu;
const KEY = /\b(?:access (?:a|the) key|access (?:one of|at least one of) the keys|the '[^']*' key)\b/iu;
const CHANNEL = /\bchannels?\b/iu;
const LINE = /@?\buser_script: ?(\d+)/u;
const CALL = /redis\.p?call\('(\w+)'/gu;

/** Scripts only use this command as a fallback for `TIME`. If both are denied, they fail with the `TIME` error. */
const OPTIONAL_COMMAND = 'PEXPIRETIME';

/** Whether the error says that the Redis user lacks an ACL permission. */
export function isAclRefusal(code: string, message: string): boolean {
  return code === 'NOPERM' || IN_SCRIPT.test(message);
}

/** Whether an ACL refusal is about a key. */
export function isKeyDenied(message: string): boolean {
  return KEY.test(message);
}

/**
 * Says which permission the Redis user lacks, and how to grant it. If the error does not name the denied command, this
 * lists the commands on the script line that failed. If it names no line either, this lists all the script's commands.
 * Returns `undefined` if it can add nothing to the server's message.
 */
export function explainAclRefusal(message: string, lua: string): string | undefined {
  const deniedCommand = COMMAND.exec(message)?.[1];
  if (deniedCommand !== undefined) return explainDeniedCommands([deniedCommand]);

  if (isKeyDenied(message)) {
    return (
      'the user may not access a key that this lock needs (NOPERM); ' +
      'grant ~<keyPrefix>* and ~{*}<keyPrefix>* to the user. If your client has a keyPrefix too, put that in front'
    );
  }
  if (CHANNEL.test(message)) {
    return 'the user may not publish to the wake-up channels (NOPERM); grant &<keyPrefix>inbox:* to the user';
  }

  // If the error is not from a script, keep the server's message. In Valkey 9.1, it may be about a database.
  if (!IN_SCRIPT.test(message)) return undefined;

  const line = LINE.exec(message)?.[1];
  const failedCode = line === undefined ? lua : (lua.split('\n')[Number(line) - 1] ?? lua);
  const candidates = commandsIn(failedCode).filter((name) => name !== OPTIONAL_COMMAND);
  return candidates.length === 0 ? undefined : explainDeniedCommands(candidates);
}

function explainDeniedCommands(names: readonly string[]): string {
  const permissions = names.map((name) => `+${name.toLowerCase()}`).join(' ');
  const commands = names.map((name) => name.toUpperCase()).join(' or ');
  return `the user may not run ${commands} (NOPERM); grant ${permissions} to the user`;
}

/** The Redis commands that this Lua code calls, in alphabetical order. */
export function commandsIn(lua: string): string[] {
  return [...new Set([...lua.matchAll(CALL)].map(([, name = '']) => name))].sort();
}
