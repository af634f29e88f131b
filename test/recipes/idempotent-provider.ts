/** Another company's API, such as a bank's. It executes each idempotency key once, and any call without one. */
export class IdempotentProvider<T> {
  readonly executed: T[] = [];
  readonly #byKey = new Map<string, T>();

  /** Returns the first request with this key. */
  async execute(request: T, options?: { idempotencyKey: string }): Promise<T> {
    const earlier = options && this.#byKey.get(options.idempotencyKey);
    if (earlier !== undefined) return earlier;

    if (options) this.#byKey.set(options.idempotencyKey, request);
    this.executed.push(request);
    return request;
  }
}
