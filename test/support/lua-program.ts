import { findExecutable } from './find-executable.js';
import type { Program } from './require-program.js';

/** Lua 5.4, the version that Dragonfly uses to run scripts. */
export const LUA_PROGRAM: Program = {
  what: 'Lua 5.4 (lua5.4)',
  find: () => findExecutable('LUA_BIN', 'lua5.4'),
  variable: 'LUA_BIN',
  install: { 'Debian, Ubuntu': 'sudo apt-get install lua5.4', macOS: 'brew install lua@5.4' },
};
