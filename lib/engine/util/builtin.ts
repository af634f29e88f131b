/*
 * The tests of an app replace modules of Node, often by an object that only has what the app uses. Such a mock applies to
 * this package too. So a module that apps tend to mock is imported as a namespace, because a named import that the mock
 * lacks fails to link. And nothing is read from it during the import.
 */

/** Node has had this since 20.16 and 22.3. */
interface BuiltinLoader {
  getBuiltinModule?(id: string): object | undefined;
}

/**
 * Returns Node's own module, even if Jest or Vitest has mocked it. Spies on its functions still apply.
 *
 * @param imported - the same module, for Node 21 and 22.0 to 22.2.
 */
export function unmocked<Module>(id: `node:${string}`, imported: Module): Module {
  return ((process as BuiltinLoader).getBuiltinModule?.(id) as Module | undefined) ?? imported;
}
