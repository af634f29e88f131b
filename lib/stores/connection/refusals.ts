/** Why a server that replies may refuse each lock, and what an operator can do about it. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [
    /\bOOM\b/u,
    'Free some memory on the server, or raise maxmemory. ' +
      'Do not flush it or let it evict keys: that deletes held locks.',
  ],
  [
    /\bNOREPLICAS\b/u,
    'Bring the replicas back, or lower min-replicas-to-write. With a lower value, a failover can lose more locks.',
  ],
  [/\bMISCONF\b/u, 'Repair the disk of the server, which refuses writes while it cannot save.'],
  [/\bREADONLY\b/u, 'Use the address of the master (the primary endpoint), or name its Sentinels.'],
];

/** The remedy for an error of a server, as whole sentences. Undefined if the error has none, or names its own. */
export function remedyFor(message: string): string | undefined {
  return REMEDIES.find(([pattern]) => pattern.test(message))?.[1];
}
