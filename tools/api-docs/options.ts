// An option is described once, in its docstring. A page shows the options of a type between these two lines:
//
//   <!-- options of LockOptions -->
//   <!-- end of options -->
import ts from 'typescript';
import { defaultOf, meaningOf, textOf } from './docstring.js';
import { isPublic, print, type ExportReader } from './exports.js';
import { linkToType } from './links.js';

const REGION = /(<!-- options of (.+) -->\n)(?:(?!<!--)[\s\S])*(<!-- end of options -->)/gu;
const MARKER = /<!--.*(?:options of|end of)/gu;

/** Returns the page with the current options in each of its regions. */
export function fillInOptions(page: string, reader: ExportReader): string {
  const stray = page.replaceAll(REGION, '').match(MARKER);
  if (stray !== null) throw new Error(`"${stray[0]}" is mistyped, or lacks the other line of its pair.`);

  return page.replaceAll(REGION, (_, start: string, types: string, end: string) => {
    const options = types.split(' and ').flatMap((type) => optionsOf(reader.find(type)));
    return `${start}${asSections(options)}\n\n${end}`;
  });
}

/** The whole docstring of each option, below a heading. */
function asSections(options: readonly ts.PropertySignature[]): string {
  const sections = options.flatMap((option) => [
    `### \`${option.name.getText()}\``,
    describeOption(option, linkToType(acceptedTypeOf(option), 'api.md')),
  ]);
  return sections.join('\n\n');
}

/** The text below an option's heading. `type` is Markdown. */
export function describeOption(option: ts.PropertySignature, type: string): string {
  const range = rangeOf(option);
  const facts = [
    `**Type:** ${type}`,
    `**Default:** ${defaultOf(option)}`,
    ...(range === undefined ? [] : [`**Accepts:** ${range}`]),
  ];
  const paragraphs = meaningOf(option).split('\n\n');
  return [facts.join(' · '), ...paragraphs.filter((paragraph) => paragraph !== range)].join('\n\n');
}

/** The last paragraph of a docstring states the range if it is not a sentence. */
function rangeOf(option: ts.PropertySignature): string | undefined {
  return /^[^-].*[^.]$/u.exec(textOf(option).split('\n\n').slice(1).at(-1) ?? '')?.[0];
}

/** A time is declared as a number, but the module, the service and the decorators accept any `Duration` for it. */
function acceptedTypeOf(option: ts.PropertySignature): string {
  return rangeOf(option)?.startsWith('Milliseconds') ? 'Duration' : declaredTypeOf(option);
}

export function declaredTypeOf(option: ts.PropertySignature): string {
  if (option.type === undefined) throw new Error(`The option ${option.name.getText()} has no declared type.`);
  return print(option.type).replace(/ \| undefined$/u, '');
}

/** The options that an interface declares itself. */
export function optionsOf(type: ts.Symbol): ts.PropertySignature[] {
  const declaration = type.declarations?.find((each) => ts.isInterfaceDeclaration(each));
  if (declaration === undefined) throw new Error(`${type.name} is not an interface.`);
  return declaration.members.filter((member) => ts.isPropertySignature(member)).filter(isPublic);
}
