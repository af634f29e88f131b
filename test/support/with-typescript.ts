/** The Node arguments for running a TypeScript file. The loader reads tsconfig.json from the working directory. */
export const WITH_TYPESCRIPT = ['--no-warnings', '--import', '@swc-node/register/esm-register'];
