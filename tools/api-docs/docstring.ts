// Reads a docstring of lib as Markdown, for a page in `docs`.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { LEADING_LITERAL, ROOT } from './exports.js';
import { anchorOf, headingsOf } from './markdown.js';

const KNOWN_TAGS = new Set(['param', 'typeParam', 'returns', 'throws', 'default', 'example', 'see', 'publicApi']);

/** The text before the first tag. */
export function textOf(node: ts.Node): string {
  return commentOf(docOf(node));
}

export function tagsOf(node: ts.Node): readonly ts.JSDocTag[] {
  const tags = docOf(node)?.tags ?? [];
  // An unknown tag is usually a decorator that has cut an example short. See examples.ts.
  const unknown = tags.find(({ tagName }) => !KNOWN_TAGS.has(tagName.text));
  if (unknown === undefined) return tags;
  throw new Error(`A docstring in ${node.getSourceFile().fileName} has the unknown tag @${unknown.tagName.text}.`);
}

/** The text of an export or a public member, which must have one. */
export function requireText(declaration: ts.Declaration): string {
  const text = textOf(declaration);
  if (text !== '') return text;

  const name = ts.getNameOfDeclaration(declaration)?.getText() ?? 'A constructor';
  throw new Error(`${name} in ${declaration.getSourceFile().fileName} is public, so give it a docstring.`);
}

/** The text of a property, with its links to the manual. */
export function meaningOf(property: ts.PropertySignature): string {
  return [requireText(property), ...seeAlsoOf(property)].join('\n\n');
}

/** Joins the lines of each paragraph and list item. Code keeps its lines, and is marked as the signatures are. */
export function commentOf(part: ts.JSDoc | ts.JSDocTag | undefined): string {
  const unwrap = (paragraph: string): string =>
    paragraph.startsWith('```')
      ? paragraph.replace(/^```ts\b/u, '```typescript')
      : paragraph.replaceAll(/\n(?!- ) */gu, ' ');
  return (ts.getTextOfJSDocComment(part?.comment) ?? '').split('\n\n').map(unwrap).join('\n\n');
}

export function defaultOf(property: ts.PropertySignature): string {
  const tag = tagsOf(property).find(({ tagName }) => tagName.text === 'default');
  if (tag === undefined) return property.questionToken ? 'none' : 'none, the option is required';
  return commentOf(tag).replace(LEADING_LITERAL, '`$&`');
}

/** One sentence that links to the pages in `docs` that the docstring's `see` tags name, or nothing. */
export function seeAlsoOf(node: ts.Node): string[] {
  const targets = tagsOf(node).flatMap((tag) => /(?<=^@see `docs\/)[^`]+/u.exec(tag.getText()) ?? []);
  return targets.length === 0 ? [] : [`See ${targets.map(linkToPage).join(' and ')}.`];
}

/** The text of the link is the heading of its target. */
function linkToPage(target: string): string {
  const [page = '', anchor] = target.split('#');
  const headings = headingsOf(readFileSync(join(ROOT, 'docs', page), 'utf8'));
  const heading = headings.find((each) => anchor === undefined || anchorOf(each) === anchor);
  if (heading === undefined) throw new Error(`A docstring links to docs/${target}, which has no such heading.`);
  return `[${heading}](${target})`;
}

function docOf(node: ts.Node): ts.JSDoc | undefined {
  return ts.getJSDocCommentsAndTags(node).findLast((each) => ts.isJSDoc(each));
}
