// Lists the Lua scripts. With a name, such as `acquire`, it prints that script as Redis gets it:
// npm run -s ts -- test/package/surface/print-lua.ts acquire
import { readLuaScripts } from './lua-scripts.js';

const wanted = process.argv.slice(2).join(' ');
const scripts = await readLuaScripts();
const names = [...new Set(scripts.map(({ name }) => name))];
const script = scripts.find(({ name }) => name === wanted);

if (wanted === '') {
  console.log(names.join('\n'));
} else if (script === undefined) {
  console.error(`There is no script "${wanted}". The scripts are: ${names.join(', ')}.`);
  process.exitCode = 1;
} else {
  // Without a line break at the end, the output has the SHA-1 that EVALSHA uses. A terminal needs one before its prompt.
  process.stdout.write(script.lua + (process.stdout.isTTY ? '\n' : ''));
}
