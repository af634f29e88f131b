/** What Redis 6.2 and 7.0 say in scripts, in place of the code NOPERM and without the name of the command; later versions say `ACL failure in script` and name it. */
const IN_SCRIPT = /\buser executing the script can't (?:run|access|publish)\b|\bACL failure in script\b/iu;

const COMMAND = /\bto run the '([^']+)'/iu;
const KEY = /\b(?:access (?:a|the) key|access (?:one of|at least one of) the keys|the '[^']*' key)\b/iu;
const CHANNEL = /\bchannels?\b/iu;
const LINE = /@?\buser_script: ?(\d+)/u;
const CALL = /redis\.p?call\('(\w+)'/gu;

/** Whether the server refuses it to this user. */
export function isAclRefusal(code: string, message: string): boolean {
  return code === 'NOPERM' || IN_SCRIPT.test(message);
}

/**
 * Which right the user of the connection lacks, and how to grant it. `lua`: the script that was run. It shows what the
 * server does not say: the commands on the line that failed, or all of them if the server does not name a line.
 */
export function explainAclRefusal(message: string, lua: string): string {
  const named = COMMAND.exec(message)?.[1];
  if (named !== undefined) return lacks([named]);
  if (KEY.test(message)) {
    return 'the user may not use one of the keys of this lock (NOPERM); allow ~<keyPrefix>* and ~{*}<keyPrefix>* to it, with the keyPrefix of your client in front if it has one';
  }
  if (CHANNEL.test(message)) {
    return 'the user may not publish to the inboxes of waiters (NOPERM); allow &<keyPrefix>inbox:* to it';
  }
  const line = LINE.exec(message)?.[1];
  const failed = line === undefined ? lua : (lua.split('\n')[Number(line) - 1] ?? lua);
  // Outside of a script, it is another right, such as that for a database of Valkey 9.1.
  const names = IN_SCRIPT.test(message) ? commandsIn(failed) : [];
  return names.length === 0 ? message : lacks(names);
}

function lacks(names: readonly string[]): string {
  const rights = names.map((name) => `+${name.toLowerCase()}`).join(' ');
  const commands = names.map((name) => name.toUpperCase()).join(' or ');
  return `the user may not run ${commands} (NOPERM); allow ${rights} to it`;
}

/** In alphabetical order. */
export function commandsIn(lua: string): string[] {
  return [...new Set([...lua.matchAll(CALL)].map(([, name = '']) => name))].sort();
}
