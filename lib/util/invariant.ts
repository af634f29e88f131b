/** Asserts a rule of the engine. A violation is a bug in this package, and could otherwise lead to two holders. */
export function invariant(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new Error(`Internal error in nestjs-redis-lock: expected that ${rule}. Please report this bug.`);
}
