import { readdirSync, readFileSync } from 'node:fs';
import { compileFunction } from 'node:vm';
import ts from 'typescript';
import type { LuaNames } from './lua-names.js';

export interface Fragment {
  readonly file: string;
  readonly name: string;
  /** The Lua, or the function that returns it. */
  readonly value: string | ((...args: readonly unknown[]) => string);
  /** The names in the fragment's `@reads`, `@defines` and `@assigns` tags. */
  readonly declared: LuaNames;
}

type Declaration = ts.VariableDeclaration | ts.FunctionDeclaration;

const FOLDER = new URL('../../../../../lib/locks/stores/scripts/', import.meta.url);

/** Returns every fragment, whether or not it is exported or has tags. */
export async function readFragments(): Promise<readonly Fragment[]> {
  const files = readdirSync(FOLDER).filter((file) => /\.(?:lua|script)\.ts$/u.test(file));
  return (await mapInTurn(files, fragmentsOf)).flat();
}

async function fragmentsOf(file: string): Promise<readonly Fragment[]> {
  const source = readFileSync(new URL(file, FOLDER), 'utf8');
  const declarations = ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true).statements.flatMap(declaredBy);
  const values = await evaluate(source, declarations.map(nameOf));

  return declarations.flatMap((node, index) => {
    const value = values[index];
    if (!isFragment(node, value)) return [];

    const declared = {
      reads: tagged(node, 'reads'),
      defines: tagged(node, 'defines'),
      assigns: tagged(node, 'assigns'),
    };
    return [{ file, name: nameOf(node), value, declared }];
  });
}

/** A Lua fragment is a function that uses the `lua` tag, or a string that is not written as a plain quoted literal. */
function isFragment(node: Declaration, value: unknown): value is Fragment['value'] {
  if (typeof value === 'function') return node.getText().includes('lua`');
  return typeof value === 'string' && !node.getChildren().some(ts.isStringLiteral);
}

function declaredBy(statement: ts.Statement): readonly Declaration[] {
  if (ts.isVariableStatement(statement)) return statement.declarationList.declarations;
  return ts.isFunctionDeclaration(statement) ? [statement] : [];
}

function nameOf(node: Declaration): string {
  return node.name?.getText() ?? '';
}

function tagged(node: Declaration, tagName: keyof LuaNames): readonly string[] {
  const tags = ts.getJSDocTags(node).filter((tag) => tag.tagName.text === tagName);
  return tags.flatMap((tag) => ts.getTextOfJSDocComment(tag.comment)?.match(/\w+/gu) ?? []).sort();
}

/** Runs a module and returns the values of these names. An import would only reach those that it exports. */
async function evaluate(source: string, names: readonly string[]): Promise<readonly unknown[]> {
  const paths = ts.preProcessFile(source).importedFiles.map(({ fileName }) => fileName);
  const modules = await mapInTurn<unknown>(paths, (path) => import(new URL(path.replace(/js$/u, 'ts'), FOLDER).href));

  const options = { module: ts.ModuleKind.CommonJS, target: ts.ScriptTarget.ES2022 };
  const code = ts.transpile(`${source}\nreturn [${names.join()}];`, options);
  const run = compileFunction(code, ['exports', 'require']) as (exports: object, require: unknown) => unknown[];
  return run({}, (path: string) => modules[paths.indexOf(path)]);
}

/** Loads one path at a time. Jest fails to link modules that are imported concurrently and share a dependency. */
function mapInTurn<Result>(paths: readonly string[], load: (path: string) => Promise<Result>): Promise<Result[]> {
  return paths.reduce<Promise<Result[]>>(
    async (earlier, path) => [...(await earlier), await load(path)],
    Promise.resolve([]),
  );
}
