import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { mutate, ROOT } from './mutant.js';
import { SCRIPTS, type Mutation } from './mutation.js';

const LIB = join(ROOT, 'lib');
const LUA_NAME = /[A-Za-z_]\w*/gu;
/** The keywords of Lua, and the globals that Redis provides. */
const LUA_WORDS = [
  ...'and break do else elseif end false for function if in local nil not or repeat return then true until while'.split(
    ' ',
  ),
  ...'ARGV KEYS ipairs math pairs pcall redis string table tonumber tostring type unpack'.split(' '),
];

/**
 * Checks that mutants compile. A mutant that uses a name that no longer exists would fail for that reason alone, and
 * prove nothing. For speed, all checks share the parsed files, and each only type-checks the mutated file.
 */
export class MutantCompiler {
  readonly #options: ts.CompilerOptions;
  readonly #host: ts.CompilerHost;
  readonly #parsed = new Map<string, ts.SourceFile | undefined>();
  #program: ts.Program | undefined;

  constructor() {
    const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.json'), (path) => ts.sys.readFile(path));
    const { options } = ts.convertCompilerOptionsFromJson(config.compilerOptions, ROOT);
    // A valid mutation may leave unreachable code behind.
    this.#options = {
      ...options,
      allowUnreachableCode: true,
      paths: {},
      typeRoots: [join(ROOT, 'node_modules/@types')],
    };
    this.#host = ts.createCompilerHost(this.#options);
  }

  /** Returns no errors if the `find` text occurs exactly once and the mutated file compiles. */
  errorsOf(mutation: Mutation): string[] {
    let text: string;
    try {
      text = mutate(mutation);
    } catch (error) {
      return [(error as Error).message];
    }
    const errors = this.#typeErrors(join(LIB, mutation.file), text);
    return mutation.file.startsWith(SCRIPTS) ? [...errors, ...unknownLuaNames(mutation)] : errors;
  }

  #typeErrors(path: string, text: string): string[] {
    const getSourceFile: ts.CompilerHost['getSourceFile'] = (name, version) => {
      if (name === path) return ts.createSourceFile(name, text, version);
      if (!this.#parsed.has(name)) this.#parsed.set(name, this.#host.getSourceFile(name, version));
      return this.#parsed.get(name);
    };
    const program = ts.createProgram([path], this.#options, { ...this.#host, getSourceFile }, this.#program);
    this.#program = program;

    const file = program.getSourceFile(path);
    const diagnostics = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
    return diagnostics.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'));
  }
}

/** TypeScript cannot check Lua. So this reports names that neither the script, a shared function nor Lua defines. */
function unknownLuaNames({ file, replace }: Mutation): string[] {
  const read = (path: string): string => readFileSync(join(LIB, path), 'utf8');
  const withoutComments = read(file).replace(/\/\*[^]*?\*\/|(?:\/\/|--) .*/gu, '');
  const sharedFunctions = readdirSync(join(LIB, SCRIPTS))
    .filter((name) => name.endsWith('.lua.ts'))
    .flatMap((name) => read(join(SCRIPTS, name)).match(/(?<=local function )\w+/gu) ?? []);
  const known = new Set([...LUA_WORDS, ...sharedFunctions, ...(withoutComments.match(LUA_NAME) ?? [])]);

  // Skips string literals, member accesses such as `.call`, and Lua pattern classes such as `%d`.
  const names = replace.replace(/'[^']*'|(?<=\w)\.\w+|%\w/gu, ' ').match(LUA_NAME) ?? [];
  return names.filter((name) => !known.has(name)).map((name) => `The script has no name '${name}'.`);
}
