import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';

const FOLDER = new URL('records/', import.meta.url);

/** The record of each release, by its commit. */
export const RECORDS: ReadonlyMap<string, string> = new Map(
  readdirSync(FOLDER).map((file) => [basename(file, '.txt'), readFileSync(new URL(file, FOLDER), 'utf8')]),
);
