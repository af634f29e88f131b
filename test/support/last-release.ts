/** The commit of the release that this version has to run beside. `.ci/full` names it too. */
export const LAST_RELEASE = 'bd4deaff';
