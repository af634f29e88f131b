// Reads a docstring of lib as Markdown, for a page in `docs`.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { ROOT } from './exports.js';
import { anchorOf, headingsOf } from './markdown.js';

/** The text before the first tag. */
export function textOf(node: ts.Node): string {
  return commentOf(docOf(node));
}

export function tagsOf(node: ts.Node): readonly ts.JSDocTag[] {
  return docOf(node)?.tags ?? [];
}

/** Joins the lines of each paragraph and list item. Code keeps its lines, and is marked as the signatures are. */
export function commentOf(part: ts.JSDoc | ts.JSDocTag | undefined): string {
  const unwrap = (paragraph: string): string =>
    paragraph.startsWith('```')
      ? paragraph.replace(/^```ts\b/u, '```typescript')
      : paragraph.replaceAll(/\n(?!- ) */gu, ' ');
  return (ts.getTextOfJSDocComment(part?.comment) ?? '').split('\n\n').map(unwrap).join('\n\n');
}

export function defaultOf(node: ts.Node): string | undefined {
  const tag = tagsOf(node).find(({ tagName }) => tagName.text === 'default');
  return tag && commentOf(tag).replace(/^(?:'[^']*'|[\d_]+|true|false|Infinity|\{.*\})(?=$|[;,])/u, '`$&`');
}

/** One sentence that links to the pages that the docstring names with `@see docs/…`, or nothing. */
export function seeAlsoOf(node: ts.Node): string[] {
  const targets = tagsOf(node).flatMap((tag) => /(?<=^@see docs\/)\S+/u.exec(tag.getText()) ?? []);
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
