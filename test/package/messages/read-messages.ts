import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

const LIB = join(import.meta.dirname, '../../../lib');

/** Lua and CSS are code. */
const CODE_FILES = /\.(?:lua|css)\.ts$/u;

/** The text of such a file is a script for the browser, which has messages of its own. */
const BROWSER_FILES = /\.js\.ts$/u;

/** Messages have at least two words. Names, keys and commands do not. */
const PROSE = /\p{L}{2}[^ ]* .*\p{L}{2}/su;

/** Stands for a value in a message, so that the name of a variable does not matter. */
const GAP = '…';

/**
 * Every text in `lib` that users may read in an error, a log line or a page, sorted, one on each line. Renaming,
 * moving or wrapping code does not change the result, unless it changes such a text.
 */
export function readMessages(): string {
  const files = readdirSync(LIB, { recursive: true, encoding: 'utf8' });
  const messages = files
    .filter((file) => file.endsWith('.ts') && !CODE_FILES.test(file))
    .flatMap((file) => {
      const texts = textsIn(readFileSync(join(LIB, file), 'utf8'));
      return BROWSER_FILES.test(file) ? texts.flatMap((script) => textsIn(script.replaceAll(GAP, '0'))) : texts;
    })
    .filter((text) => PROSE.test(text))
    .flatMap((text) => text.split('\n').map((line) => line.trim()));

  return `${[...new Set(messages)].filter(Boolean).sort().join('\n')}\n`;
}

export function textsIn(code: string): string[] {
  const texts: string[] = [];

  const visit = (node: ts.Node): void => {
    if (isForMaintainers(node)) return;

    const isPartOfLongerText = ts.isBinaryExpression(node.parent) && isText(node.parent);
    if (isText(node) && !isPartOfLongerText) texts.push(textOf(node));
    node.forEachChild(visit);
  };
  ts.createSourceFile('file.ts', code, ts.ScriptTarget.Latest, true).forEachChild(visit);

  return texts;
}

function isText(node: ts.Node): boolean {
  if (ts.isStringLiteralLike(node) || ts.isTemplateExpression(node)) return true;

  const isSum = ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken;
  return isSum && (isText(node.left) || isText(node.right));
}

function textOf(node: ts.Node): string {
  if (ts.isStringLiteralLike(node)) return node.text;
  if (ts.isTemplateExpression(node)) {
    return [node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join(GAP);
  }
  return ts.isBinaryExpression(node) && isText(node) ? textOf(node.left) + textOf(node.right) : GAP;
}

/** Types, Lua, and the lines of the trace. */
function isForMaintainers(node: ts.Node): boolean {
  const isTrace = ts.isCallExpression(node) && node.expression.getText() === 'trace';
  const isTagged = ts.isTaggedTemplateExpression(node) && node.tag.getText() === 'lua';
  const isLua = isText(node) && /redis\.p?call\(|\bKEYS\[|\blocal \w+.* = /u.test(textOf(node));
  return ts.isTypeNode(node) || isTrace || isTagged || isLua || isLuaComment(node);
}

/** The definition of a script has these texts, which become comments in its Lua. */
function isLuaComment(node: ts.Node): boolean {
  if (ts.isVariableDeclaration(node)) return node.name.getText() === 'KEY_COMMENTS';
  if (!ts.isPropertyAssignment(node) || !['summary', 'args'].includes(node.name.getText())) return false;

  const call = node.parent.parent;
  return ts.isCallExpression(call) && call.expression.getText() === 'defineLockScript';
}
