import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ROOT } from '../../../tools/api-docs/exports.js';
import { renderPages } from '../../../tools/api-docs/generated-pages.js';
import { readSurface } from './read-surface.js';

await writeFile(new URL('./surface.json', import.meta.url), await readSurface());
for (const [path, text] of renderPages()) await writeFile(join(ROOT, path), text);
// Its apps still hold locks.
process.exit();
