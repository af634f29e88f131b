/** The commit of the release that this version has to run beside. `.ci/full` sets it for each release that it tries. */
export const LAST_RELEASE = process.env.LAST_RELEASE ?? 'fc951ce5';
