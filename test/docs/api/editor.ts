import { join, normalize } from 'node:path';
import ts from 'typescript';
import { ENTRY_POINTS, readCompilerOptions, ROOT } from '../../../tools/api-docs/exports.js';

/** This folder only exists in memory. */
const DECLARATIONS = join(ROOT, 'declarations');

/**
 * Starts the language service of a user's editor, with these files open. It sees the package as users do: through the
 * emitted declarations, which have no internal members.
 */
export function openEditor(openFiles: ReadonlyMap<string, string>): ts.LanguageService {
  const files = new Map([...emitDeclarations(), ...openFiles]);
  const readFile = (path: string): string | undefined => files.get(normalize(path)) ?? ts.sys.readFile(path);
  const paths = {
    'nestjs-redis-lock': [join(DECLARATIONS, 'lib/index.d.ts')],
    'nestjs-redis-lock/testing': [join(DECLARATIONS, 'lib/testing/index.d.ts')],
    'nestjs-redis-lock/*': [join(DECLARATIONS, 'lib/ops/*/index.d.ts')],
  };
  const options = { ...readCompilerOptions(), paths, declaration: false };

  return ts.createLanguageService({
    getCompilationSettings: () => options,
    getCurrentDirectory: () => ROOT,
    getDefaultLibFileName: ts.getDefaultLibFilePath,
    getProjectVersion: () => '1',
    getScriptVersion: () => '1',
    getScriptFileNames: () => [...openFiles.keys()],
    getScriptSnapshot: (path) => ts.ScriptSnapshot.fromString(readFile(path) ?? ''),
    fileExists: (path) => files.has(normalize(path)) || ts.sys.fileExists(path),
    readFile,
  });
}

function emitDeclarations(): Map<string, string> {
  const entries = ENTRY_POINTS.map((entry) => join(ROOT, 'lib', entry));
  const options = { ...readCompilerOptions(), outDir: DECLARATIONS, emitDeclarationOnly: true, noCheck: true };

  const files = new Map<string, string>();
  ts.createProgram(entries, options).emit(undefined, (path, text) => files.set(normalize(path), text));
  return files;
}
