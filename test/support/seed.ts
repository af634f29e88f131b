/**
 * The seed of the random tests. It is fixed, so a change of the code is the only reason for another result.
 * `.ci/full` tries a fresh one. Each test prints it, and `SEED=… npm run test:all -- spec` repeats the same choices.
 */
export const SEED = Number(process.env.SEED ?? 1);
