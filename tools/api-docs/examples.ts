// Reads the `@example` of a docstring. test/docs/api compiles each one, and checks what an editor receives.
//
// An example is a `ts` code block: either class members, which may use `this.locks` and the other providers in
// test/docs/api/example-app.ts, or top-level code. It imports what it needs from this package, except `lockKey`.
// There are two traps:
//
// 1. `*/` ends the comment, so a cron pattern cannot have a step such as `*/5`.
// 2. TypeScript starts a new tag at an `@` that begins a line or follows a space, even in a code block. So a decorator
//    has to follow `(`, or the `>` of a Markdown quote. The `>` disappears when the editor renders the hover:
//
//      @example
//      ```ts
//      import { WithLock } from 'nestjs-redis-lock';
//      ```
//      > ```ts
//      >@WithLock('order:{0}')
//      > async pay(@Param('id', ParseIntPipe) id: number) { … }
//      > ```
//
//    The unquoted block is required. Without it, VS Code treats the whole example as code, and shows each `>`.
import ts from 'typescript';

/** An example ends at the next tag. Tags are lower case, and decorators are not. */
const EXAMPLE = /^@example\s([\s\S]*?)^(?=@[a-z]|\/$)/gmu;
const BLOCKS = /^```ts\n(?<plain>(?:(?!```).*\n)+)```(?:\n> ```ts\n(?<quoted>(?:>.*\n)+)> ```)?$/u;

/** The Markdown of each example. It comes from the source text, because the compiler may have cut the tag short. */
export function examplesOf(node: ts.Node): string[] {
  const docstring = ts.getJSDocCommentsAndTags(node).findLast((each) => ts.isJSDoc(each));
  const text = docstring?.getText().replaceAll(/^ *\* ?/gmu, '') ?? '';
  return [...text.matchAll(EXAMPLE)].map(([, markdown = '']) => markdown.trim());
}

/** The code of an example, as a reader sees and copies it. */
export function codeOf(example: string): string {
  const { plain, quoted } = BLOCKS.exec(example)?.groups ?? {};
  if (plain === undefined) throw new Error(`This example is not in the form that examples.ts describes:\n${example}`);
  return quoted === undefined ? plain : `${plain}\n${quoted.replaceAll(/^> ?/gmu, '')}`;
}
