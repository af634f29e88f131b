import type { Section, ServerChange } from './history.js';

/** After a restart or a failover, new locks wait this long while holders reclaim theirs, as the manual promises. */
export const GRACE_MS = 2_000;
/** The longest pause between two attempts of a process to reconnect. */
export const REDIAL_MS = 1_250;

/** Whether a change or a loss affects any of these keys. */
export const concerns = ({ keys: all }: Pick<ServerChange, 'keys'>, keys: Section['keys']): boolean =>
  all?.some((key) => keys.includes(key)) ?? true;
