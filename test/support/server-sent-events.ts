/** An open stream of server-sent events. */
export interface EventStream<T> {
  /** The events that have arrived so far. */
  readonly events: readonly T[];
  close(): void;
}

/** Opens the stream at `url`. Resolves when the headers arrive, before the first event. */
export async function openEvents<T>(url: string): Promise<EventStream<T>> {
  const abort = new AbortController();
  const response = await fetch(url, { headers: { accept: 'text/event-stream' }, signal: abort.signal });
  const events: T[] = [];
  collect(response, events).catch((error: unknown) => {
    if (!abort.signal.aborted) throw error;
  });
  return { events, close: () => abort.abort() };
}

async function collect<T>(response: Response, events: T[]): Promise<void> {
  let rest = '';
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const blocks = (rest + text).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const data = /^data: (.*)$/m.exec(block)?.[1];
      if (data !== undefined) events.push(JSON.parse(data) as T);
    }
  }
}
