/**
 * The Node arguments for running a TypeScript file. The path is relative to the working directory, so that a copy of
 * the repository runs its own `lib`.
 */
export const WITH_TYPESCRIPT = ['--import', './tools/typescript/register.js'];
