import { transformFileSync } from '@swc/core';
import { jsc } from './options.js';

/** Compiles a TypeScript file to an ES module with an inline source map. It does not check types. */
export function compile(path) {
  return transformFileSync(path, { jsc, swcrc: false, sourceMaps: 'inline', inlineSourcesContent: false }).code;
}
