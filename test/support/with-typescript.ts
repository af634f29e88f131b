/** The arguments with which Node runs a TypeScript file. The loader reads the tsconfig.json of the working folder. */
export const WITH_TYPESCRIPT = ['--no-warnings', '--import', '@swc-node/register/esm-register'];
