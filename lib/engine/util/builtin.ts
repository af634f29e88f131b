/*
 * An app's tests often mock Node modules with only the exports that the app uses, and such a mock applies to this
 * package too. So commonly mocked modules are imported as namespaces, because importing a missing name would fail. For
 * the same reason, none of their exports are read at import time.
 */

/** Declares `process.getBuiltinModule()`, which Node has had since 20.16 and 22.3. */
interface BuiltinLoader {
  getBuiltinModule?(id: string): object | undefined;
}

/**
 * Returns Node's own module, even if Jest or Vitest has mocked it. Spies on its functions still apply.
 *
 * @param imported - the imported module, as a fallback for Node 21 and 22.0 to 22.2.
 */
export function unmocked<Module>(id: `node:${string}`, imported: Module): Module {
  return ((process as BuiltinLoader).getBuiltinModule?.(id) as Module | undefined) ?? imported;
}
