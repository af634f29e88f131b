/** Turns an object of entries into a list, and adds each entry's key to it as `name`. */
export const named = <T extends { readonly name: string }>(table: Readonly<Record<string, Omit<T, 'name'>>>): T[] =>
  Object.entries(table).map(([name, entry]) => ({ ...entry, name }) as unknown as T);
