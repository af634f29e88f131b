/** The loader causes a deprecation warning. This lets it pass before a program begins to listen for warnings. */
const AFTER_LOADER = 'data:text/javascript,await new Promise(setImmediate)';

/** The Node arguments for running a TypeScript file. The loader reads tsconfig.json from the working directory. */
export const WITH_TYPESCRIPT = [
  '--no-warnings',
  '--import',
  '@swc-node/register/esm-register',
  '--import',
  AFTER_LOADER,
];
