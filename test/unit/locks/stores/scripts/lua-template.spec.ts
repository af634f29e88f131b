import { describe, expect, it } from '@jest/globals';
import { lua, luaString } from '../../../../../lib/locks/stores/scripts/lua-template.js';
import { readLuaScripts } from '../../../../package/surface/lua-scripts.js';

describe('the text of a script', () => {
  it('indents a fragment like the line that it is inserted into, and leaves blank lines empty', () => {
    const fragment = lua`
      local one = ${1}

      return one
    `;
    const script = lua`
      if true then
        ${fragment}
      end
    `;

    expect(script).toBe('if true then\n  local one = 1\n\n  return one\nend');
  });

  it('escapes a control character so that a digit may follow it', () => {
    expect(luaString('\u001f7')).toBe(String.raw`'\0317'`);
  });

  it('has only printable lines of at most 120 characters, indented in steps of two', async () => {
    const lines = (await readLuaScripts()).flatMap((script) => script.lua.split('\n'));
    const isTidy = (line: string): boolean => line.length <= 120 && /^(?:(?: {2})*[!-~][ -~]*)?$/u.test(line);

    expect(lines).not.toEqual([]);
    expect(lines.filter((line) => !isTidy(line))).toEqual([]);
  });
});
