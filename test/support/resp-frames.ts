/** Splits a Redis protocol (RESP) stream into whole requests or replies. Decodes as latin1: one character per byte. */
export class RespFrames {
  #rest = '';

  /** Adds a chunk, and returns the frames that it completes. */
  push(chunk: Buffer): string[] {
    this.#rest += chunk.toString('latin1');
    const frames: string[] = [];
    let start = 0;
    for (let end = endOf(this.#rest, start); end !== -1; end = endOf(this.#rest, start)) {
      frames.push(this.#rest.slice(start, end));
      start = end;
    }
    this.#rest = this.#rest.slice(start);
    return frames;
  }
}

/**
 * Returns where the frame at `start` ends, or -1 if it is not complete.
 *
 * Source: https://redis.io/docs/latest/develop/reference/protocol-spec/
 */
function endOf(text: string, start: number): number {
  const eol = text.indexOf('\r\n', start);
  if (eol === -1) return -1;
  const size = Number(text.slice(start + 1, eol));
  const body = eol + 2;
  switch (text.charAt(start)) {
    case '$':
    case '=':
    case '!':
      if (size < 0) return body;
      return body + size + 2 <= text.length ? body + size + 2 : -1;
    case '*':
    case '~':
    case '>':
      return endOfAll(text, body, size);
    case '%':
      return endOfAll(text, body, size * 2);
    default:
      return body;
  }
}

function endOfAll(text: string, start: number, count: number): number {
  let end = start;
  for (let left = count; left > 0 && end !== -1; left -= 1) end = endOf(text, end);
  return end;
}

/** Encodes the reply to a command, as a server sends it. */
export function encodeReply(reply: unknown): string {
  if (reply === null || reply === undefined) return '$-1\r\n';
  if (typeof reply === 'number') return `:${reply}\r\n`;
  if (Array.isArray(reply)) return `*${reply.length}\r\n${reply.map(encodeReply).join('')}`;
  const text = reply as string;
  return `$${Buffer.byteLength(text)}\r\n${text}\r\n`;
}

/** Parses a RESP request into the command name and its arguments. */
export function wordsOf(frame: string): string[] {
  const words: string[] = [];
  for (let at = frame.indexOf('$'); at !== -1 && at < frame.length;) {
    const begin = frame.indexOf('\r\n', at) + 2;
    const end = begin + Number(frame.slice(at + 1, begin - 2));
    words.push(frame.slice(begin, end));
    at = end + 2;
  }
  return words;
}
