/*
 * A script is assembled from fragments of Lua, which share its local variables. The comment of each fragment lists the
 * names that it shares, including those of the fragments inside it:
 *
 * - `@reads`: the names that the script has to define before the fragment.
 * - `@defines`: the locals that are still in scope after the fragment.
 * - `@assigns`: the variables of the script to which the fragment gives a new value.
 *
 * A missing tag means that there are no such names. The lists leave out what Lua and Redis provide, and the Lua that a
 * caller passes as an argument. A name that no fragment defines comes from the script itself, usually from its `keys`,
 * `args` or `replies`. `test/unit/locks/stores/scripts/fragments.spec.ts` checks the tags against the Lua.
 */

/**
 * The template tag for Lua code. It removes the surrounding TypeScript's indentation, and indents each inserted
 * fragment like the line that it is inserted into. So the assembled script is indented correctly.
 */
export function lua(parts: TemplateStringsArray, ...fragments: readonly (string | number)[]): string {
  let text = parts[0] ?? '';
  for (const [index, fragment] of fragments.entries()) {
    const indentation = indentationOf(text.slice(text.lastIndexOf('\n') + 1));
    text += String(fragment).replaceAll(/\n(?=.)/gu, `\n${indentation}`) + (parts[index + 1] ?? '');
  }

  const lines = text.replace(/^\n/u, '').trimEnd().split('\n');
  const margin = indentationOf(lines[0] ?? '').length;
  return lines.map((line) => line.slice(margin)).join('\n');
}

/** Quotes a string for Lua, and escapes its control characters. The string must have no quotes or backslashes. */
export function luaString(text: string): string {
  const escaped = text.replaceAll(/\p{Cc}/gu, (control) => `\\${String(control.codePointAt(0)).padStart(3, '0')}`);
  return `'${escaped}'`;
}

/** Declares numbers as Lua locals, under the names that they have in TypeScript. */
export function luaConstants(constants: Readonly<Record<string, number>>): string {
  return `local ${Object.keys(constants).join(', ')} = ${Object.values(constants).join(', ')}`;
}

function indentationOf(line: string): string {
  return line.slice(0, line.length - line.trimStart().length);
}
