// An option is described once, in its docstring. A page shows the options of a type between these two lines:
//
//   <!-- options of LockOptions -->
//   <!-- end of options -->
import ts from 'typescript';
import { defaultOf, meaningOf, textOf } from './docstring.js';
import { isPublic, type ExportReader } from './exports.js';
import { table } from './markdown.js';

const REGION = /(<!-- options of (.+) -->\n)(?:(?!<!--)[\s\S])*(<!-- end of options -->)/gu;
const MARKER = /<!--.*(?:options of|end of)/gu;

/** The last paragraph of a docstring states the range if it is not a sentence. */
const RANGE = /^[^-].*[^.]$/u;

type Layout = (options: readonly ts.PropertySignature[]) => string;

/** Returns the page with the current options in each of its regions. */
export function fillInOptions(page: string, layout: Layout, reader: ExportReader): string {
  const stray = page.replaceAll(REGION, '').match(MARKER);
  if (stray !== null) throw new Error(`"${stray[0]}" is mistyped, or lacks the other line of its pair.`);

  return page.replaceAll(REGION, (_, start: string, types: string, end: string) => {
    const options = types.split(' and ').flatMap((type) => optionsOf(reader.find(type)));
    return `${start}${layout(options)}\n\n${end}`;
  });
}

/** The whole docstring of each option, for the manual. */
export const asTable: Layout = (options) => {
  const rows = options.map((option) => [`\`${option.name.getText()}\``, defaultOf(option), meaningOf(option)]);
  return table(['Option', 'Default', 'Meaning'], rows);
};

/** The first paragraph of each docstring, its list of choices and its range, for llms.txt. */
export const asList: Layout = (options) => {
  const items = options.map((option) => {
    const [summary, ...details] = textOf(option).split('\n\n');
    const choices = details.filter((paragraph) => paragraph.startsWith('- '));
    const range = RANGE.test(details.at(-1) ?? '') ? ` ${details.at(-1)}` : '';
    const head = `- \`${option.name.getText()}\` (default: ${defaultOf(option)}): ${summary}${range}`;
    return [head, ...choices.map((list) => list.replaceAll(/^/gmu, '  '))].join('\n');
  });
  return items.join('\n');
};

/** The options that an interface declares itself. */
export function optionsOf(type: ts.Symbol): ts.PropertySignature[] {
  const declaration = type.declarations?.find((each) => ts.isInterfaceDeclaration(each));
  if (declaration === undefined) throw new Error(`${type.name} is not an interface.`);
  return declaration.members.filter((member) => ts.isPropertySignature(member)).filter(isPublic);
}
