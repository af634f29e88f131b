/** What `check` has found out about one aspect of a server. */
export interface Finding {
  readonly check:
    | 'connection'
    | 'role'
    | 'sentinels'
    | 'version'
    | 'round trip'
    | 'scripts'
    | 'permissions'
    | 'locking'
    | 'wake-ups'
    | 'restarts'
    | 'eviction'
    | 'listing'
    | 'quarantine';
  /** With a problem, locks do not work or are not safe. With a warning, they work with a limitation. */
  readonly level: 'ok' | 'warning' | 'problem';
  readonly message: string;
  /** What to do; `null` if all is well. */
  readonly remedy: string | null;
}

export function ok(check: Finding['check'], message: string): Finding {
  return { check, level: 'ok', message, remedy: null };
}

export function warning(check: Finding['check'], message: string, remedy: string): Finding {
  return { check, level: 'warning', message, remedy };
}

export function problem(check: Finding['check'], message: string, remedy: string): Finding {
  return { check, level: 'problem', message, remedy };
}
