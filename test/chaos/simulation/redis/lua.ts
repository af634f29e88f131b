import { compileFunction } from 'node:vm';

/**
 * Translates this package's Lua scripts into JavaScript, and runs them. Only the Lua features that they use are
 * supported. An interpreter such as fengari is a hundred times slower. Lua functions return several values, so the
 * translated functions return arrays.
 *
 * Lua versions differ in how they convert between strings and numbers, so an implicit conversion is an error here. The
 * exception is arithmetic on a string of digits, on which Lua 5.1 and 5.4 agree.
 */

/** Runs a Redis command, or `SHA1HEX` for the function of that name. Throws if Redis refuses it. */
export type RunCommand = (name: string, ...args: readonly (string | number)[]) => unknown;

type Program = (keys: readonly string[], args: readonly string[], redis: object, library: object) => [unknown?];

/** Lua's binary operators, from the lowest precedence to the highest. */
const LEVELS = [['or'], ['and'], ['<', '>', '<=', '>=', '~=', '=='], ['..'], ['+', '-'], ['*', '/', '%']];
const TOKEN = /(?:--.*|\s)*(?:([A-Za-z_]\w*|\d+|'[^']*'|\.\.|[=~<>]=|[-+*/%#<>=(){}[\].,])|$)/gy;
const ENDS = [undefined, 'end', 'else', 'elseif'];

/** A translated expression. */
interface Code {
  readonly text: string;
  /** Whether the expression is a function call, and so evaluates to an array of results. */
  readonly isList?: boolean;
}

const oneOf = ({ text, isList = false }: Code): string => (isList ? `${text}[0]` : text);

class Translator {
  readonly #tokens: readonly (string | undefined)[];
  #at = 0;

  constructor(lua: string) {
    this.#tokens = [...lua.matchAll(TOKEN)].map(([, token]) => token);
  }

  block(lastStatement = ''): string {
    const statements: string[] = [];
    while (!ENDS.includes(this.#next)) statements.push(this.#statement());
    return `{ ${[...statements, lastStatement].join(';\n')} }`;
  }

  get #next(): string | undefined {
    return this.#tokens[this.#at];
  }

  #accept(token: string): boolean {
    const isNext = this.#next === token;
    if (isNext) this.#at += 1;
    return isNext;
  }

  #take(expected?: string): string {
    const token = this.#next;
    if (token === undefined || (expected !== undefined && token !== expected))
      throw new Error(
        `Lua has ${token} instead of ${expected}: ${this.#tokens.slice(this.#at - 9, this.#at + 9).join(' ')}`,
      );
    this.#at += 1;
    return token;
  }

  #blockUntil(end: string): string {
    return this.#closed(this.block(), end);
  }

  #statement(): string {
    if (this.#accept('local')) return this.#local();
    if (this.#accept('for')) return this.#for();
    if (this.#accept('return')) return `return [${ENDS.includes(this.#next) ? '' : this.#list()}]`;
    if (this.#accept('while')) return `while (is(${this.#condition('do')})) ${this.#blockUntil('end')}`;
    if (this.#accept('if')) return this.#if();
    if (this.#accept('break')) return 'break';

    const targets = [this.#operand()];
    while (this.#accept(',')) targets.push(this.#operand());
    if (!this.#accept('=')) return targets.map(({ text }) => text).join();
    return assign(targets.map(({ text }) => text).join(), this.#list());
  }

  #local(): string {
    if (this.#accept('function')) {
      const name = this.#take() + this.#take('(');
      const parameters = this.#accept(')') ? '' : this.#closed(this.#names(), ')');
      return `function ${name}${parameters}) ${this.#closed(this.block('return []'), 'end')}`;
    }
    const names = this.#names();
    return `let ${this.#accept('=') ? assign(names, this.#list()) : names}`;
  }

  #names(): string {
    const names = [this.#take()];
    while (this.#accept(',')) names.push(this.#take());
    return names.join();
  }

  #for(): string {
    const names = this.#names();
    if (this.#accept('in')) return `for (const [${names}] of ${this.#condition('do')}) ${this.#blockUntil('end')}`;
    this.#take('=');
    const limits = this.#closed(this.#list(), 'do');
    const next = `${names} <= $last; ${names} += $step`;
    return `for (let [${names}, $last, $step = 1] = [${limits}]; ${next}) ${this.#blockUntil('end')}`;
  }

  #if(): string {
    const text = `if (is(${this.#condition('then')})) ${this.block()}`;
    if (this.#accept('elseif')) return `${text} else ${this.#if()}`;
    return this.#accept('else') ? `${text} else ${this.#blockUntil('end')}` : this.#closed(text, 'end');
  }

  #condition(end: string): string {
    return this.#closed(this.#one(), end);
  }

  #one(): string {
    return oneOf(this.#binary());
  }

  /** Translates a list of expressions. If the last one is a call, all of its results are added to the list. */
  #list(): string {
    const items = [this.#binary()];
    while (this.#accept(',')) items.push(this.#binary());
    const last = items.pop() as Code;
    return [...items.map(oneOf), last.isList ? `...${last.text}` : last.text].join();
  }

  #binary(level = 0): Code {
    if (level === LEVELS.length) return this.#unary();
    let left = this.#binary(level + 1);
    for (let operator = this.#next; LEVELS[level]?.includes(operator ?? ''); operator = this.#next) {
      this.#take();
      left = { text: combine(operator as string, oneOf(left), oneOf(this.#binary(level + 1))) };
    }
    return left;
  }

  #unary(): Code {
    if (this.#accept('not')) return { text: `!is(${oneOf(this.#unary())})` };
    if (this.#accept('-')) return { text: `-number(${oneOf(this.#unary())})` };
    if (this.#accept('#')) return { text: `${oneOf(this.#unary())}.length` };
    return this.#operand();
  }

  #operand(): Code {
    const token = this.#take();
    if (token === '{') return { text: this.#table() };
    if (token.startsWith("'")) return { text: JSON.stringify(decodeEscapes(token.slice(1, -1))) };

    let code: Code = { text: token === '(' ? `(${this.#condition(')')})` : token === 'nil' ? 'undefined' : token };
    for (;;) {
      if (this.#accept('.')) code = { text: `${oneOf(code)}.${this.#take()}` };
      else if (this.#accept('[')) code = { text: `${oneOf(code)}[${this.#condition(']')} - 1]` };
      else if (this.#accept('('))
        code = { text: `${oneOf(code)}(${this.#accept(')') ? '' : this.#closed(this.#list(), ')')})`, isList: true };
      else return code;
    }
  }

  /** A table is either a list, which becomes an array, or has named fields, and becomes an object. */
  #table(): string {
    if (this.#accept('}')) return '[]';

    const hasFields = this.#tokens[this.#at + 1] === '=';
    if (!hasFields) return `[${this.#closed(this.#list(), '}')}]`;

    const fields: string[] = [];
    while (!this.#accept('}')) {
      const name = this.#closed(this.#take(), '=');
      fields.push(`${name}: ${this.#one()}`);
      this.#accept(',');
    }
    return `({ ${fields.join()} })`;
  }

  #closed(text: string, end: string): string {
    this.#take(end);
    return text;
  }
}

const assign = (names: string, values: string): string => `[${names}] = [${values}]`;

/** The scripts write a control character as a backslash and three decimal digits. */
function decodeEscapes(text: string): string {
  return text.replaceAll(/\\(\d{3})/gu, (_, code: string) => String.fromCodePoint(Number(code)));
}

function combine(operator: string, left: string, right: string): string {
  if (operator === 'and') return `(is(it = ${left}) ? ${right} : it)`;
  if (operator === 'or') return `(is(it = ${left}) ? it : ${right})`;
  if (operator === '..') return `(onlyText(${left}) + onlyText(${right}))`;
  if (operator === '%') return `modulo(${left}, ${right})`;
  if (operator === '==' || operator === '~=') return `(${left} ${operator === '==' ? '===' : '!=='} ${right})`;
  if ('+-*/'.includes(operator)) return `(operand(${left}) ${operator} operand(${right}))`;
  return `(number(${left}) ${operator} number(${right}))`;
}

/** The parts of Lua's standard library that the scripts use, and helpers for the translated code. */
const LIBRARY = {
  is: (value: unknown): boolean => value !== undefined && value !== null && value !== false,
  number,
  operand: (value: unknown): number => number(typeof value === 'string' && /^\d+$/u.test(value) ? +value : value),
  onlyText,
  modulo: (value: unknown, by: unknown): number => number(value) - Math.floor(number(value) / number(by)) * number(by),
  tonumber: (text: unknown) => [
    text === undefined || text === '' || Number.isNaN(Number(text)) ? undefined : Number(text),
  ],
  type: (value: unknown) => [typeof value === 'object' ? 'table' : typeof value],
  ipairs: (list: readonly unknown[]) => [list.map((item, index) => [index + 1, item])],
  pcall: (run: (...args: readonly unknown[]) => readonly unknown[], ...args: readonly unknown[]) => {
    try {
      return [true, ...run(...args)];
    } catch (error) {
      return [false, { err: String(error) }];
    }
  },
  math: {
    huge: Infinity,
    abs: (value: number) => [Math.abs(number(value))],
    floor: (value: number) => [Math.floor(number(value))],
    max: (...values: readonly number[]) => [Math.max(...values.map(number))],
    min: (...values: readonly number[]) => [Math.min(...values.map(number))],
  },
  table: {
    concat: (list: readonly unknown[], separator: string) => [list.map(onlyText).join(separator)],
    remove: (list: unknown[], index: number) => list.splice(index - 1, 1),
  },
  string: {
    find: (text: string, what: string, from = 1, isPlain = false) => {
      const index = isPlain ? text.indexOf(what, from - 1) : text.search(patternOf(what));
      return index === -1 ? [] : [index + 1];
    },
    format: (template: string, ...values: unknown[]) => [
      template.replaceAll(/%s|%\.0f/gu, (slot) =>
        slot === '%s' ? onlyText(values.shift()) : number(values.shift()).toFixed(0),
      ),
    ],
    gsub: (text: string, what: string, by: string) => [text.split(patternOf(what)).join(by)],
    match: (text: unknown, what: string) => {
      const [all, ...groups] = patternOf(what).exec(String(text)) ?? [];
      return groups.length === 0 ? [all] : groups;
    },
    sub: (text: string, from: number, to = Infinity) => [text.slice(from - 1, to)],
  },
};

function number(value: unknown): number {
  if (typeof value !== 'number') throw new Error(`Lua calculates with the ${typeof value} ${String(value)}.`);
  return value;
}

function onlyText(value: unknown): string {
  if (typeof value !== 'string') throw new Error(`Lua uses the ${typeof value} ${String(value)} as text.`);
  return value;
}

const patterns = new Map<string, RegExp>();

/** The scripts' Lua patterns are valid regular expressions, except that they escape with `%`. */
function patternOf(pattern: string): RegExp {
  const known = patterns.get(pattern) ?? new RegExp(pattern.replaceAll('%', '\\'), 's');
  patterns.set(pattern, known);
  return known;
}

const programs = new Map<string, Program>();

export function runLua(lua: string, keys: readonly string[], args: readonly string[], run: RunCommand): unknown {
  let program = programs.get(lua);
  if (program === undefined) {
    const body = new Translator(lua).block('return []');
    const text = `const { ${Object.keys(LIBRARY).join()} } = library; let it; ${body}`;
    program = compileFunction(text, ['KEYS', 'ARGV', 'redis', 'library']) as Program;
    programs.set(lua, program);
  }
  const call: typeof run = (...command) => [run(...command)];
  const pcall: typeof run = (...command) => LIBRARY.pcall(call as typeof LIBRARY.type, ...command).slice(1);
  const sha1hex = (text: string): unknown => call('SHA1HEX', text);
  const [reply = false] = program(keys, args, { call, pcall, sha1hex }, LIBRARY);
  return reply === false ? null : reply;
}
