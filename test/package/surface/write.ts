import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ROOT } from '../../../tools/api-docs/exports.js';
import { renderPages } from '../../../tools/api-docs/generated-pages.js';
import { readSurface } from './read-surface.js';

await writeFile(new URL('./surface.json', import.meta.url), await readSurface());
for (const [path, text] of renderPages()) await writeFile(join(ROOT, path), text);
// Exit explicitly, because the apps that `readSurface()` has started still hold locks.
process.exit();
