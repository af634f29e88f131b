// node --import edit-on-load.mjs: changes the source of packages while Node loads them, as a new release would.
// EDITS has a list of `Edit` from changes.ts, as JSON.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

// Node loads this file once more, in the thread of the hooks.
if (isMainThread) register(import.meta.url);

const edits = JSON.parse(process.env.EDITS ?? '[]');

export async function load(url, context, nextLoad) {
  const loaded = await nextLoad(url, context);
  const matching = edits.filter(({ files }) => new RegExp(files, 'u').test(url));
  if (matching.length === 0 || loaded.format !== 'module') return loaded;

  const apply = (text, { from, to }) => text.replace(new RegExp(from, 'gu'), to);
  return { ...loaded, source: matching.reduce(apply, Buffer.from(loaded.source).toString()) };
}
