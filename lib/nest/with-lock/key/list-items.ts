/** In a placeholder, stands for each item of a list. On any other object it is an ordinary name, as in `{params.*}`. */
export const EACH_ITEM = '*';

/** The value of a placeholder such as `{0.items.*.sku}`. Its items are not read yet, because the list may be huge. */
export class ListItems {
  /** @param fields - the path within each item: the fields after the `*`. */
  constructor(
    readonly list: readonly unknown[],
    readonly fields: readonly string[],
  ) {}

  at(index: number): unknown {
    return fieldAt(this.list[index], this.fields);
  }
}

/** Returns the value at a path, or `ListItems` if the path goes through each item of a list. */
export function fieldAt(object: unknown, fields: readonly string[]): unknown {
  let value = object;
  for (let index = 0; index < fields.length; index += 1) {
    const field = fields[index] as string;
    if (field === EACH_ITEM && Array.isArray(value)) return new ListItems(value, fields.slice(index + 1));

    value = typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[field] : undefined;
  }
  return value;
}
