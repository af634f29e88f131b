// An option is described once, in its docstring. A page shows the options of a type between these two lines:
//
//   <!-- options of LockOptions -->
//   <!-- end of options -->
import ts from 'typescript';
import { defaultOf, seeAlsoOf, textOf } from './docstring.js';
import type { ExportReader } from './exports.js';
import { table } from './markdown.js';

const REGION = /(<!-- options of (.+) -->\n)[\s\S]*?(<!-- end of options -->)/gu;

type Layout = (options: readonly ts.PropertySignature[]) => string;

/** Returns the page with the current options in each of its regions. */
export function fillInOptions(page: string, layout: Layout, reader: ExportReader): string {
  return page.replaceAll(REGION, (_, start: string, types: string, end: string) => {
    const options = types.split(' and ').flatMap((type) => optionsOf(reader.find(type)));
    return `${start}${layout(options)}\n\n${end}`;
  });
}

/** The whole docstring of each option, for the manual. */
export const asTable: Layout = (options) => {
  const rows = options.map((option) => [
    `\`${option.name.getText()}\``,
    defaultOf(option) ?? 'required',
    [textOf(option), ...seeAlsoOf(option)].join('\n\n'),
  ]);
  return table(['Option', 'Default', 'Meaning'], rows);
};

/** The first paragraph of each docstring and its list of choices, for llms.txt. */
export const asList: Layout = (options) => {
  const items = options.map((option) => {
    const [summary, next = ''] = textOf(option).split('\n\n');
    const choices = next.startsWith('- ') ? `\n${next.replaceAll(/^/gmu, '  ')}` : '';
    return `- \`${option.name.getText()}\` (default: ${defaultOf(option)}): ${summary}${choices}`;
  });
  return items.join('\n');
};

/** The options that an interface declares itself. */
export function optionsOf(type: ts.Symbol): ts.PropertySignature[] {
  const { members } = type.declarations![0] as ts.InterfaceDeclaration;
  return members.filter((member) => ts.isPropertySignature(member));
}
