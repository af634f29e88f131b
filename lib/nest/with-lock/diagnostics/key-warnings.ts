import { lockLog } from '../../events/redis-lock.logger.js';
import type { KeyChecker } from '../../service/service-internals.js';
import type { KnownTemplates } from '../method/known-templates.js';
import type { LockedMethod } from '../method/locked-method.js';
import { foreignPlaceholderIn, joinedParameterIn, placeholderInKey } from './placeholder-mistakes.js';

/**
 * How many distinct unfilled placeholders are logged and remembered. Keys contain client input, so without a limit a
 * client could fill the log and the memory.
 */
const MAX_PLACEHOLDERS = 10;

/**
 * Warns about keys and templates with a placeholder that nothing fills in, once per template and once per placeholder.
 * It never changes or rejects a key.
 */
export class KeyWarnings implements KeyChecker {
  readonly #loggedTemplates = new Set<string>();
  readonly #loggedPlaceholders = new Set<string>();

  constructor(private readonly templates: KnownTemplates) {
    templates.onMethod((method, routeParameters) => this.#checkMethod(method, routeParameters));
  }

  check(key: string): void {
    const placeholder = placeholderInKey(key);
    if (placeholder === undefined) return;

    const isNew = !this.#loggedPlaceholders.has(placeholder) && this.#loggedPlaceholders.size < MAX_PLACEHOLDERS;
    if (!isNew || this.templates.canMake(key)) return;

    this.#loggedPlaceholders.add(placeholder);
    lockLog.unfilledPlaceholder(key, placeholder);
  }

  #checkMethod(method: LockedMethod, routeParameters: readonly string[]): void {
    if (method.isJob === true) return;

    const getsValues = method.parameterCount > 0 || routeParameters.length > 0;
    for (const { text } of method.keys.templates) {
      const placeholder =
        foreignPlaceholderIn(text) ?? (getsValues ? joinedParameterIn(text, routeParameters) : undefined);
      if (placeholder === undefined || this.#loggedTemplates.has(text)) continue;

      this.#loggedTemplates.add(text);
      lockLog.foreignPlaceholder(method.target, text, placeholder);
    }
  }
}
