// tools/api-docs/examples.ts explains how to write an example.
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import ts from 'typescript';
import { codeOf, examplesOf } from '../../../tools/api-docs/examples.js';
import { ENTRY_POINTS, ExportReader, isPublic } from '../../../tools/api-docs/exports.js';
import { openEditor } from './editor.js';
import { toSourceFile } from './example-app.js';

const MODULE_METHODS = [
  'RedisLockModule.forRoot',
  'RedisLockModule.forRootAsync',
  'RedisLockTestingModule.forRoot',
  'RedisLockTelemetryModule.forRoot',
];

const api = readApi();
const examples = api.flatMap(({ name, symbol, declaration }) =>
  examplesOf(declaration).map((markdown, index) => {
    const path = join(import.meta.dirname, `${name}.${index}.ts`);
    return { name, symbol, markdown, path };
  }),
);
const editor = openEditor(new Map(examples.map(({ path, markdown }) => [path, toSourceFile(codeOf(markdown))])));
const program = editor.getProgram()!;
const checker = program.getTypeChecker();

it('each function, decorator, service method and module has an example', () => {
  const callable = api.filter(({ name, declaration }) =>
    name.startsWith('RedisLockService.')
      ? ts.isMethodDeclaration(declaration)
      : ts.isFunctionDeclaration(declaration) || ts.isVariableDeclaration(declaration),
  );
  const required = [...MODULE_METHODS, ...callable.map(({ name }) => name)];

  expect(required).toEqual(expect.arrayContaining(['WithLock', 'RedisLockService.acquire']));
  expect(required.filter((name) => !examples.some((example) => example.name === name))).toEqual([]);
});

describe.each(examples)('the example of $name', ({ symbol, markdown, path }) => {
  it('compiles', () => {
    const errors = [...editor.getSyntacticDiagnostics(path), ...editor.getSemanticDiagnostics(path)];

    expect(errors.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'))).toEqual([]);
  });

  it('is shown whole on hover, for its own call and for each overload', () => {
    const use = lastUseOf(symbol.name, program.getSourceFile(path)!);
    expect(use).toBeDefined();

    const overloads = checker.getTypeAtLocation(use!).getCallSignatures();
    const names = overloads.map(({ declaration }) => ts.getNameOfDeclaration(declaration)!);
    for (const node of [use!, ...names]) expect(examplesOnHover(node)).toContain(markdown);
  });
});

/** The exports of all entry points, and their public members. */
function readApi(): { name: string; symbol: ts.Symbol; declaration: ts.Declaration }[] {
  const reader = new ExportReader();
  const named = ENTRY_POINTS.flatMap((entry) => reader.symbolsOf(entry)).flatMap((owner) => {
    const members = [...(owner.members?.values() ?? []), ...(owner.exports?.values() ?? [])];
    return [
      { name: owner.name, symbol: owner },
      ...members.map((symbol) => ({ name: `${owner.name}.${symbol.name}`, symbol })),
    ];
  });

  return named.flatMap(({ name, symbol }) => {
    const declaration = symbol.declarations?.find(isPublic);
    return declaration === undefined ? [] : [{ name, symbol, declaration }];
  });
}

function lastUseOf(name: string, node: ts.Node): ts.Node | undefined {
  if (ts.isImportDeclaration(node)) return undefined;
  if (ts.isIdentifier(node) && node.text === name) return node;
  return node
    .getChildren()
    .flatMap((child) => lastUseOf(name, child) ?? [])
    .at(-1);
}

function examplesOnHover(node: ts.Node): string[] {
  const tags = editor.getQuickInfoAtPosition(node.getSourceFile().fileName, node.getStart())?.tags ?? [];
  return tags.filter(({ name }) => name === 'example').map(({ text }) => ts.displayPartsToString(text));
}
