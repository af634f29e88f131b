import { printValue } from '../../api/errors/print-value.js';
import { STOP_JOB_ON_LOSS } from '../../api/errors/remedies.js';
import { findSimilarName, JOB_SYNONYMS, LOCK_SYNONYMS } from './similar-name.js';

const UNITS = "in milliseconds or as a duration such as '30s'";

/** People rename an option and keep its value. So a hint explains each option that may read that value differently. */
const MEANINGS: Readonly<Record<string, string>> = {
  shared:
    "lets any number of readers hold the lock at once. A nested call needs reentry: 'share' instead. " +
    'Await such calls one at a time',
  ttl: `is the length of the lease, ${UNITS}`,
  wait: `is how long a caller waits for the lock, ${UNITS}`,
};

const JOB_MEANINGS: typeof MEANINGS = {
  ...MEANINGS,
  maxHold: `limits how long a run holds its lock, ${UNITS}. Also ${STOP_JOB_ON_LOSS}`,
};

/** Options such as `retries` and `retryDelay`. No option here takes their values. */
const RETRY_OPTION = /^(?:max_?)?retr(?:y|ies)/iu;

/**
 * The message for an unknown option. It leaves out the value, which may be a misplaced password.
 *
 * @param valid - the options that this place accepts.
 * @param path - comes before an option's name, such as `defaults.`
 */
export function describeUnknownOption(name: string, valid: readonly string[], path: string): string {
  return `Unknown option ${printValue(path + name)}${hintFor(name, valid, path)} Valid options: ${valid.join(', ')}.`;
}

function hintFor(name: string, valid: readonly string[], path: string): string {
  if (RETRY_OPTION.test(name) && valid.includes('wait')) {
    return `: remove it. A caller keeps trying for as long as "${path}wait" allows, ${UNITS}. With 0, it tries once.`;
  }

  const isJob = valid.includes('catchUp');
  const meant = findSimilarName(name, valid, isJob ? JOB_SYNONYMS : LOCK_SYNONYMS);
  if (meant === undefined) return '.';

  const meaning = (isJob ? JOB_MEANINGS : MEANINGS)[meant];
  return `: did you mean "${path}${meant}"?${meaning === undefined ? '' : ` It ${meaning}.`}`;
}
