import { join, resolve } from 'node:path';
import ts from 'typescript';

/** Describes one export: its kind, then a line for each signature or member. */
export type ExportedSymbol = readonly [kind: string, ...lines: string[]];

export const ROOT = resolve(import.meta.dirname, '../..');
/** The file in lib for each entry point, by the part of its name after `nestjs-redis-lock`. */
export const ENTRY_FILES = {
  '': 'index.ts',
  '/dashboard': 'ops/dashboard/index.ts',
  '/opentelemetry': 'ops/opentelemetry/index.ts',
  '/terminus': 'ops/terminus/index.ts',
  '/testing': 'testing/index.ts',
};
export const ENTRY_POINTS: readonly string[] = Object.values(ENTRY_FILES);

const LIB = join(ROOT, 'lib');
const { NoTruncation, UseSingleQuotesForStringLiteralType } = ts.TypeFormatFlags;
const FORMAT = (NoTruncation | UseSingleQuotesForStringLiteralType) as ts.TypeFormatFlags;
export const LEADING_LITERAL = /^(?:'[^']*'|[\d_]+|true|false|Infinity|\{.*\})/u;

const printer = ts.createPrinter({ removeComments: true });

/** Reads the exports of the entry points of lib, with the types that the compiler sees. Leaves out `@internal` ones. */
export class ExportReader {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;

  constructor() {
    const files = ENTRY_POINTS.map((entry) => join(LIB, entry));
    this.#program = ts.createProgram(files, readCompilerOptions());
    this.#checker = this.#program.getTypeChecker();
  }

  get checker(): ts.TypeChecker {
    return this.#checker;
  }

  symbolsOf(entry: string): ts.Symbol[] {
    const file = this.#program.getSourceFile(join(LIB, entry));
    const module = file && this.#checker.getSymbolAtLocation(file);
    if (module === undefined) throw new Error(`lib/${entry} is no module`);
    return this.#checker.getExportsOfModule(module).map((each) => this.#target(each));
  }

  /** The export with this name, from any entry point. */
  find(name: string): ts.Symbol {
    const symbol = ENTRY_POINTS.flatMap((entry) => this.symbolsOf(entry)).find((each) => each.name === name);
    if (symbol === undefined) throw new Error(`lib does not export ${name}.`);
    return symbol;
  }

  read(entry: string): Record<string, ExportedSymbol> {
    const described = this.symbolsOf(entry).map((symbol) => [symbol.name, this.#describe(symbol)] as const);
    return Object.fromEntries(described.sort(([one], [other]) => (one < other ? -1 : 1)));
  }

  #target(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol;
  }

  #describe(symbol: ts.Symbol): ExportedSymbol {
    const declaration = symbol.declarations?.[0];
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol);
    if (declaration && ts.isInterfaceDeclaration(declaration))
      return [`interface${parametersOf(declaration)}`, ...this.#members(type)];
    if (declaration && ts.isTypeAliasDeclaration(declaration))
      return [`type${parametersOf(declaration)}`, print(declaration.type), ...this.#members(type)];
    const value = this.#checker.getTypeOfSymbol(symbol);
    if (declaration && ts.isClassDeclaration(declaration)) {
      const statics = this.#members(value).map((line) => `static ${line}`);
      const constructors = this.#signatures('new ', value.getConstructSignatures());
      return [`class${parametersOf(declaration)}`, ...constructors, ...statics, ...this.#members(type)];
    }
    return ['function', ...this.#signatures('', value.getCallSignatures())];
  }

  #signatures(name: string, signatures: readonly ts.Signature[]): string[] {
    return signatures
      .filter(({ declaration }) => declaration === undefined || isPublic(declaration))
      .map((signature) => name + this.#checker.signatureToString(signature, signature.declaration, FORMAT))
      // An inherited constructor belongs to another file.
      .map((line) => line.replace(/import\("[^"]+"\)\./gu, ''));
  }

  /** Only members that lib declares, so errors do not repeat the members of `Error`. */
  #members(type: ts.Type): string[] {
    return this.#checker
      .getPropertiesOfType(type)
      .flatMap((member) => this.#member(member))
      .sort();
  }

  #member(member: ts.Symbol): string[] {
    const declaration = member.declarations?.find((each) => isOfLib(each) && isPublic(each));
    if (declaration === undefined) return [];
    const name = nameOf(member) + (member.flags & ts.SymbolFlags.Optional ? '?' : '');
    const type = this.#checker.getTypeOfSymbol(member);
    if (ts.isMethodDeclaration(declaration) || ts.isMethodSignature(declaration))
      return this.#signatures(name, type.getCallSignatures());
    const isReadonly = ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Readonly;
    const written = (declaration as Partial<ts.PropertySignature>).type;
    const meaning = written ? print(written) : this.#checker.typeToString(type, declaration, FORMAT);
    return [`${isReadonly ? 'readonly ' : ''}${name}: ${meaning}${this.#defaultOf(member)}`];
  }

  /** Only the value that `@default` begins with, so the words of a docstring are free to change. */
  #defaultOf(member: ts.Symbol): string {
    const tag = member.getJsDocTags(this.#checker).find(({ name }) => name === 'default');
    const [value] = LEADING_LITERAL.exec(ts.displayPartsToString(tag?.text)) ?? [];
    return value === undefined ? '' : ` = ${value}`;
  }
}

export function readCompilerOptions(): ts.CompilerOptions {
  const read = ts.readConfigFile(join(ROOT, 'tsconfig.json'), (path) => ts.sys.readFile(path));
  const { compilerOptions } = read.config as { readonly compilerOptions: object };
  return ts.convertCompilerOptionsFromJson(compilerOptions, ROOT).options;
}

export function isOfLib(declaration: ts.Declaration): boolean {
  return declaration.getSourceFile().fileName.startsWith(LIB);
}

export function isPublic(declaration: ts.Declaration): boolean {
  const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
  const name = ts.getNameOfDeclaration(declaration);
  if (name !== undefined && ts.isPrivateIdentifier(name)) return false;
  if (ts.getCombinedModifierFlags(declaration) & hidden) return false;
  return !ts.getJSDocTags(declaration).some((tag) => tag.tagName.text === 'internal');
}

function parametersOf({ typeParameters }: ts.DeclarationWithTypeParameterChildren): string {
  return typeParameters === undefined ? '' : `<${typeParameters.map(print).join(', ')}>`;
}

/** Prints a type as the code has it, because that does not depend on the version of the compiler. */
export function print(node: ts.Node): string {
  return printer.printNode(ts.EmitHint.Unspecified, node, node.getSourceFile()).replace(/\s+/gu, ' ');
}

/** The compiler numbers symbols: `__@asyncDispose@42`. */
export function nameOf(member: ts.Symbol): string {
  return member.name.replace(/^__@(\w+)@\d+$/u, '[Symbol.$1]');
}
