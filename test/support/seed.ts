/**
 * The seed of the randomised tests. It is fixed, so a result only changes if the code does. `.ci/full` uses a fresh
 * seed. Each test prints its seed, and `SEED=… npm run test:all -- spec` repeats its random choices.
 */
export const SEED = Number(process.env.SEED ?? 1);
