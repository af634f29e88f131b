// Links to the entries of docs/api.md.
import { EXPORTED, INPUT_TYPES, isInputType } from './api-sections.js';
import { anchorOf } from './markdown.js';

/** The headings that are not just the name. `lockKey` needs one because its anchor would be that of `LockKey`. */
const HEADINGS: Readonly<Record<string, string>> = {
  WithLock: '`@WithLock()`',
  OnOneReplica: '`@OnOneReplica()`',
  CurrentLock: '`@CurrentLock()`',
  CurrentRun: '`@CurrentRun()`',
  InjectRedisLock: '`@InjectRedisLock()`',
  lockKey: 'The tag `lockKey`',
};

export function headingOf(name: string): string {
  if (isInputType(name)) return INPUT_TYPES.heading;
  return HEADINGS[name] ?? `\`${name}\``;
}

export function link(text: string, heading = text, path = ''): string {
  return `[${text}](${path}#${anchorOf(heading)})`;
}

export function linkToExport(name: string): string {
  return EXPORTED.has(name) ? link(`\`${name}\``, headingOf(name)) : `\`${name}\``;
}

/** Links a type to the first export that it mentions. `path` leads from another page to docs/api.md. */
export function linkToType(type: string, path = ''): string {
  const name = type.match(/\w+/gu)?.find((word) => EXPORTED.has(word));
  return name === undefined ? `\`${type}\`` : link(`\`${type}\``, headingOf(name), path);
}
